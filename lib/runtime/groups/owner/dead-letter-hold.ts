import type { NodeId } from '../../../engine/index.js';
import { Supports } from '../../routing/directory/features.js';
import type { MessagingParts } from '../../routing/load-balancing/messaging-parts.js';
import type { OutgoingEvent } from './outgoing-event.js';
import type { OwnedEvents } from './owned-events.js';

/**
 * Decides which events a closing node that stores dead letters holds back from members that store none. Such a member
 * forwards a dead letter to an heir, but there may be no heir. So the events that are likely to be given up stay here.
 * Without an heir, the others stay too while they make progress, since the members may be the next to close.
 */
export class DeadLetterHold {
  /** Set while the node makes its last hand-overs. */
  isOverdue = false;
  closingSince = Infinity;
  /** Cleared once the events have stopped finishing, or the longest wait has passed. */
  awaitsProgress = true;
  /** The zones in which this node's service has an heir. */
  private heirZones = new Set<string>();

  constructor(
    private readonly parts: MessagingParts,
    private readonly events: OwnedEvents,
  ) {}

  /** Walks the members, so do not call it for each event. */
  updateHeirs(): void {
    const { handlers, messenger } = this.parts;
    const heirs = this.events.deadLetters.findHeirs(handlers.name.service);
    this.heirZones = new Set(heirs.map(id => messenger.identify(id).zone));
  }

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
      const isAwaitedByKey = event.attempt !== undefined && this.events.keys.hasFollowers(event);
      return hasFailed && !isAwaitedByKey;
    }
    if (hasFailed || event.keyLine?.isFailing || this.holdsWithoutHeir(event)) return true;
    // The first attempt gets some time to fail. The other half is left for the hand-over.
    return now < Math.max(this.closingSince, event.admittedAt) + this.parts.settings.closeTimeoutMs / 2;
  }

  /** Whether the event stays because no heir could take its dead letter. */
  private holdsWithoutHeir({ header }: OutgoingEvent): boolean {
    if (!this.awaitsProgress) return false;
    if (header?.zones === undefined) return this.heirZones.size === 0;
    return ![...header.zones, this.parts.messenger.self.zone].some(zone => this.heirZones.has(zone));
  }
}
