import { Fifo } from '../../engine/index.js';
import type { GroupEmitter } from '../groups/group-emitter.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';

/** In a larger burst, the oldest events count as lost even if this node has handled them. */
const MAX_EVENTS = 65_536;

interface LoneEvent {
  /** That of its last segment. */
  readonly sequence: number;
  readonly groupPattern: string | undefined;
  readonly zones: readonly string[] | undefined;
  readonly hasOwnListener: boolean;
}

/**
 * The events that the engine holds for a first member. If none ever comes, those that this node has handled itself
 * are no loss.
 */
export class LoneEvents {
  private readonly events = new Fifo<LoneEvent>();

  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'joinState'>,
    private readonly groups: GroupEmitter,
  ) {}

  /** Adds the event that the engine has just taken. */
  add(groupPattern: string | undefined, zones: readonly string[] | undefined, hasOwnListener: boolean): void {
    if (groupPattern === undefined && !hasOwnListener) return;
    if (this.events.length >= MAX_EVENTS) this.events.shift();
    this.events.push({ sequence: this.parts.engine.lastSequence, groupPattern, zones: zones?.slice(), hasOwnListener });
  }

  /** Forgets the events up to a sequence. Returns how many of them are no loss. */
  discard(sequence = Infinity): number {
    const { engine, joinState } = this.parts;
    const isOnlyInstance = !engine.hasHadLink && joinState.isOnlyInstance(engine);
    let handled = 0;
    while (this.events.length > 0 && this.events.peek()!.sequence <= sequence) {
      const event = this.events.shift()!;
      if (isOnlyInstance && this.isHandled(event)) handled++;
    }
    return handled;
  }

  /** Groups are looked up this late because an event of a lifecycle hook precedes the node's own groups. */
  private isHandled({ groupPattern, zones, hasOwnListener }: LoneEvent): boolean {
    return hasOwnListener || (groupPattern !== undefined && this.groups.hasGroups(groupPattern, zones));
  }
}
