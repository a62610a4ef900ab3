import { Fifo } from '../../engine/index.js';
import { NEST_NAMESPACE } from '../../shared/index.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import type { EmitRoute, Zones } from './addresser.js';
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
  readonly zones: Zones;
  readonly hasOwnListener: boolean;
}

type UnheardParts = Pick<
  DeliveryParts,
  'directory' | 'engine' | 'interest' | 'joinState' | 'settings' | 'undelivered' | 'unhandled'
>;

/**
 * Accounts for the events that no other instance gets: those that nobody wants, and those that the engine holds for a
 * first member. An event that the only instance has handled itself is no loss.
 */
export class UnheardEvents {
  private readonly runs = new Fifo<Run>();

  constructor(
    private readonly parts: UnheardParts,
    private readonly groups: GroupEmitter,
  ) {}

  /** Call for an event that neither a member nor a group wants. */
  countUnwanted(route: EmitRoute): void {
    const { engine, interest, joinState, unhandled, undelivered, directory } = this.parts;
    const { topic, groupPattern, routedAs } = route;
    if (!engine.hasLink) {
      const isOnlyInstance = joinState.isOnlyInstance(engine);
      undelivered.haveOthersLeft = isOnlyInstance && joinState.hasJoined;
      // What this node listens to was meant for its replicas.
      const wasForReplicas = undelivered.haveOthersLeft && interest.of(topic.lane)?.matches(routedAs);
      engine.counters.countUndelivered(1);
      if (!wasForReplicas && !(isOnlyInstance && this.hasOwnListener(route))) undelivered.add(1);
    }
    if (groupPattern !== undefined && !interest.of(APPLICATION_LANE)?.matches(routedAs))
      unhandled.add(groupPattern, () => directory.isServed(NEST_NAMESPACE, groupPattern));
  }

  /** Whether the event has its effect on this node. A channel's user, such as the cache, applies its own messages. */
  hasOwnListener({ topic: { lane }, routedAs, isForSelf }: EmitRoute): boolean {
    const { settings, interest } = this.parts;
    // A key suggests other machines, so this may be a script that was not given their addresses.
    const lacksPeers = settings.keys !== undefined && settings.isPeersDefault;
    const staysHere = lane === APPLICATION_LANE ? isForSelf : !lacksPeers;
    return staysHere && interest.of(lane)?.matches(routedAs) === true;
  }

  /** Adds the event that the engine has just taken, and holds for a first member. */
  add(groupPattern: string | undefined, zones: Zones, hasOwnListener: boolean): void {
    if (groupPattern === undefined && !hasOwnListener) return;
    const sequence = this.parts.engine.lastSequence;
    const last = this.runs.peekLast();
    if (hasOwnListener && last?.hasOwnListener && last.sequence === sequence - 1) {
      last.sequence = sequence;
      last.count++;
      return;
    }
    if (this.runs.length >= MAX_RUNS) this.runs.shift();
    this.runs.push({ sequence, count: 1, groupPattern, zones, hasOwnListener });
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
