import { Fifo } from '../../engine/index.js';
import type { GroupEmitter } from '../groups/group-emitter.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';

/** Beyond this many runs, the oldest events count as lost even if this node has handled them. */
const MAX_RUNS = 65_536;

/** One event, or several with consecutive sequences for this node's own listeners, such as an import's invalidations. */
interface Run {
  /** The sequence of the last event's last segment. */
  sequence: number;
  count: number;
  readonly groupPattern: string | undefined;
  readonly zones: readonly string[] | undefined;
  readonly hasOwnListener: boolean;
}

/**
 * The events that the engine holds for a first member. If none ever comes, those that this node has handled itself
 * are no loss.
 */
export class LoneEvents {
  private readonly runs = new Fifo<Run>();

  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'joinState'>,
    private readonly groups: GroupEmitter,
  ) {}

  /** Adds the event that the engine has just taken. */
  add(groupPattern: string | undefined, zones: readonly string[] | undefined, hasOwnListener: boolean): void {
    if (groupPattern === undefined && !hasOwnListener) return;
    const sequence = this.parts.engine.lastSequence;
    const last = this.runs.peekLast();
    if (hasOwnListener && last?.hasOwnListener && last.sequence === sequence - 1) {
      last.sequence = sequence;
      last.count++;
      return;
    }
    if (this.runs.length >= MAX_RUNS) this.runs.shift();
    this.runs.push({ sequence, count: 1, groupPattern, zones: zones?.slice(), hasOwnListener });
  }

  /** Forgets the events up to a sequence. Returns how many of them are no loss. */
  discard(sequence = Infinity): number {
    const { engine, joinState } = this.parts;
    const isOnlyInstance = !engine.hasHadLink && joinState.isOnlyInstance(engine);
    let handled = 0;
    for (let run = this.runs.peek(); run !== undefined; run = this.runs.peek()) {
      const kept = Math.min(run.count, Math.max(0, run.sequence - sequence));
      if (isOnlyInstance && this.isHandled(run)) handled += run.count - kept;
      run.count = kept;
      if (kept > 0) break;
      this.runs.shift();
    }
    return handled;
  }

  /** Groups are looked up this late because an event of a lifecycle hook precedes the node's own groups. */
  private isHandled({ groupPattern, zones, hasOwnListener }: Run): boolean {
    return hasOwnListener || (groupPattern !== undefined && this.groups.hasGroups(groupPattern, zones));
  }
}
