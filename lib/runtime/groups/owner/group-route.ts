import { type NodeId, put, SequenceHeap } from '../../../engine/index.js';
import { describeValue } from '../../../shared/index.js';
import type { MemoryBudget } from '../../messaging/memory-budget.js';
import type { Candidate } from '../../routing/load-balancing/candidate.js';
import type { Choice, RouteQuery } from '../../routing/load-balancing/router.js';
import { groupHandlerName } from '../../messaging/group-messages.js';
import type { Destination } from '../base/known-groups.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import { BlockedEvents } from './blocked-events.js';
import { WindowedConsumer, type ConsumerParts } from '../base/windowed-consumer.js';

/** After a refusal, the number of events that a member gets at a time grows by this much with each finished one. */
const LIMIT_GAIN = 1 / 8;

/** What a route needs to know of its events. */
interface RoutedEvent {
  readonly sequence: number;
  readonly body: Uint8Array;
  readonly key: string | undefined;
  readonly ranAt: readonly NodeId[];
}

/** A route's unfinished events at one member. */
interface Load {
  events: number;
  bytes: number;
  /** Finite once the member has refused an event. */
  limit: number;
}

export type RouteParts = Pick<MessagingParts, 'labels' | 'router' | 'scheduler'> & ConsumerParts;

/** The unfinished events of one destination. Times are monotonic ms. */
export class GroupRoute<Event extends RoutedEvent> extends WindowedConsumer<RouteParts> {
  readonly group: string;
  readonly query: RouteQuery & { startedAt: number };
  /** Routes with the same value share the order of a key. */
  readonly keyScope: string;
  /** Events that were sent and have not ended. */
  open = 0;
  readonly blocked: BlockedEvents;
  /** Whether a member has refused events of late. */
  hasLimits = false;
  /** The member that has last got or finished an event, and so would probably get the next. */
  member: NodeId | undefined;
  /** The events that have no member. */
  readonly queue = new SequenceHeap<Event>();
  /** The member that the log names as the cause of a wait. */
  private awaited = '';
  private readonly loads = new Map<NodeId, Load>();

  constructor(
    readonly destination: Destination,
    parts: RouteParts,
    budget: MemoryBudget,
    private readonly receiver: { countRunning(group: string): number },
  ) {
    super(parts, budget);
    const { group, pattern, member } = destination;
    this.group = group;
    this.blocked = new BlockedEvents(this, parts, budget);
    this.keyScope = `\0${member ?? ''}\0${group}`;
    this.query = { ...destination, handler: groupHandlerName(group, pattern), startedAt: 0, mustAdvertise: !member };
  }

  /** The blocked events have a window of their own. */
  override get pending(): number {
    return this.bytes - this.blocked.bytes;
  }

  /** The number of events that have no member. */
  get queued(): number {
    return this.queue.size;
  }

  /** The members that have as many events as they take. */
  get fullMembers(): NodeId[] | undefined {
    if (!this.hasLimits) return undefined;
    return [...this.loads].filter(([, { events, limit }]) => events >= limit).map(([id]) => id);
  }

  get candidates(): readonly Candidate[] {
    return this.parts.router.candidatesOf(this.query);
  }

  get hasMember(): boolean {
    return this.candidates.length > 0;
  }

  hasCandidate(id: NodeId): boolean {
    return this.parts.router.targetOf(this.query, id) !== undefined;
  }

  get hasResponsiveMember(): boolean {
    return this.candidates.some(({ health }) => health.path === 'responsive');
  }

  /**
   * Chooses the member for an event with a key. Its first attempt goes to the key's member. A further one goes to the
   * member that would get the key next, so the event tries every member before any gets it twice.
   */
  chooseForKey({ key, ranAt }: Event, excluded: readonly NodeId[] | undefined, now: number): Choice {
    const { router } = this.parts;
    for (let first = 0; first < ranAt.length; first++) {
      const other = router.chooseByKey(this.query, key!, [...ranAt.slice(first), ...(excluded ?? [])], now);
      if (typeof other === 'object') return other;
    }
    return router.chooseByKey(this.query, key!, excluded, now);
  }

  /** The queued event that was emitted first. */
  peek(): Event | undefined {
    return this.queue.peek();
  }

  sent(event: Event, to: NodeId): void {
    const load = this.loads.get(to) ?? put(this.loads, to, { events: 0, bytes: 0, limit: Infinity });
    load.events++;
    load.bytes += event.body.length;
    this.open++;
  }

  ended(event: Event, at: NodeId, isRefused: boolean): void {
    const load = this.loads.get(at)!;
    load.events--;
    load.bytes -= event.body.length;
    load.limit = isRefused ? load.events : load.limit + LIMIT_GAIN;
    this.hasLimits ||= isRefused;
    this.open--;
    if (load.events === 0 && load.limit === Infinity) this.loads.delete(at);
  }

  /** Forgets idle members. One that has refused everything is tried again with one event. */
  review(): void {
    for (const [id, load] of this.loads) {
      if (load.events > 0) continue;
      if (this.queued > 0) load.limit = Math.max(1, load.limit);
      else this.loads.delete(id);
    }
    this.hasLimits &&= [...this.loads.values()].some(({ limit }) => limit < Infinity);
  }

  isBehind(): boolean {
    const load = this.queued > 0 ? { events: this.queued, bytes: this.pending } : this.loads.get(this.member!);
    return load !== undefined && load.events > 0 && this.fillsWindow(load.events, load.bytes);
  }

  setsPace(now: number): boolean {
    const { query } = this;
    if (this.isStuck(now)) return false;
    if (query.member !== undefined) return this.isWorthWaitingFor(query.member);
    const worker = this.member ?? this.candidates.find(({ member }) => this.isWorthWaitingFor(member.id))?.member.id;
    this.awaited = worker ?? this.awaited;
    return worker !== undefined;
  }

  override describe(): string {
    if (this.query.member !== undefined) return this.parts.labels.nameOf(this.query.member);
    const awaited = this.awaited || (this.candidates[0]?.member.id ?? '');
    return `queue group ${describeValue(this.group)} at ${this.parts.labels.nameOf(awaited)}`;
  }

  /** Assumes that the callers are the group's handlers. Finding out would take an AsyncLocalStorage context per call. */
  override isBlockedBy(callers: number): boolean {
    const running = this.receiver.countRunning(this.group);
    return running > 0 && callers >= running;
  }
}
