import type { NodeId } from '../../../../engine/index.js';
import { Supports } from '../../../directory/features.js';
import type { MessagingParts } from '../../../load-balancing/messaging-parts.js';
import type { KeyOrder } from './key-order.js';
import type { OutgoingEvent } from './outgoing-event.js';

/**
 * Decides which events a closing node that stores dead letters holds back from members that store none. Such a member
 * forwards a dead letter to an heir, but there may be no heir. So the events that are likely to be given up stay here.
 */
export class DeadLetterHold {
  /** Set while the node makes its last hand-overs. */
  isOverdue = false;
  closingSince = Infinity;

  constructor(
    private readonly parts: MessagingParts,
    private readonly keys: KeyOrder,
  ) {}

  /** Whether this node's application stores dead letters, and the member's is not known to. */
  appliesTo(member: NodeId): boolean {
    const { directory, handlers } = this.parts;
    return !Supports.deadLetters(directory.profileOf(member).catalog.handling) && handlers.groups.takesDeadLetters();
  }

  /** The later events of its key stay or move with it. */
  holds(event: OutgoingEvent, now: number): boolean {
    const hasFailed = event.runs > 0;
    if (this.isOverdue) {
      // If this node gave it up, the next event of its key could start while it still runs.
      const isAwaitedByKey = event.attempt !== undefined && this.keys.hasFollowers(event);
      return hasFailed && !isAwaitedByKey;
    }
    if (hasFailed || event.keyLine?.isFailing) return true;
    // The first attempt gets some time to fail. The other half is left for the hand-over.
    return now < Math.max(this.closingSince, event.admittedAt) + this.parts.settings.closeTimeoutMs / 2;
  }
}
