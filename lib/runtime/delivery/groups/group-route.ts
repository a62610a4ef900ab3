import { type NodeId, put } from '../../../engine/index.js';
import type { Account, MemoryBudget } from '../../messaging/memory-budget.js';
import type { RouteQuery } from '../../load-balancing/router.js';
import { groupService } from '../../messaging/group-messages.js';
import { describeValue } from '../../base/errors.js';
import { Consumer, MEMORY_SHARE } from '../pacing/consumer.js';
import type { Destination } from './known-groups.js';
import type { MessagingParts } from '../../load-balancing/messaging-parts.js';
import { STUCK_MS } from '../pacing/pacer.js';
import { SequenceHeap } from './sequence-heap.js';

/** An emitter is slowed while this many of its events, or their bytes, are unfinished at a member. */
const WINDOW_EVENTS = 1_024;
const WINDOW_BYTES = 4_194_304;

/** After a refusal, the number of events that a member gets at a time grows by this much with each finished one. */
const LIMIT_GAIN = 1 / 8;

/** What a route needs to know of its events. */
interface RoutedEvent {
  readonly sequence: number;
  readonly body: Uint8Array;
}

/** A route's unfinished events at one member. */
interface Load {
  events: number;
  bytes: number;
  /** Finite once the member has refused an event. */
  limit: number;
}

/** The unfinished events of one destination. Times are monotonic ms. */
export class GroupRoute<Event extends RoutedEvent> extends Consumer implements Account {
  bytes = 0;
  readonly group: string;
  readonly query: RouteQuery & { startedAt: number };
  /** Events that were sent and have not ended. */
  open = 0;
  /** Events that wait for an earlier one of their key. */
  blocked = 0;
  /** When an event last ended, or the first one after a pause was emitted. */
  progressAt = 0;
  /** Whether a member has refused events of late. */
  hasLimits = false;
  /** The member that has last got or finished an event, and so would probably get the next. */
  member: NodeId | undefined;
  /** The events that have no member. */
  readonly queue = new SequenceHeap<Event>();
  private awaited = '';
  private readonly loads = new Map<NodeId, Load>();

  constructor(
    readonly destination: Destination,
    private readonly parts: MessagingParts,
    private readonly budget: MemoryBudget,
    private readonly receiver: { countRunning(group: string): number },
  ) {
    super();
    const { group, pattern, member } = destination;
    this.group = group;
    this.query = { ...destination, service: groupService(group, pattern), startedAt: 0, mustAdvertise: !member };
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

  get pending(): number {
    return this.bytes;
  }

  get isMemoryShort(): boolean {
    const { maxBytes } = this.parts.messenger;
    return this.bytes > MEMORY_SHARE * maxBytes && !this.budget.admits(this, maxBytes / 2);
  }

  /** If memory is short, the window is one event. */
  isBehind(): boolean {
    const load = this.queued > 0 ? { events: this.queued, bytes: this.bytes } : this.loads.get(this.member!);
    if (load === undefined || load.events === 0) return this.blocked > 0 && this.isMemoryShort;
    return load.events >= WINDOW_EVENTS || load.bytes >= WINDOW_BYTES || this.isMemoryShort;
  }

  isFollowed(now: number): boolean {
    const { settings, reachability, router } = this.parts;
    const { query, isMemoryShort } = this;
    // Near the memory limit, a group that only pauses gets more time, or a loop would lose events.
    if (now - this.progressAt >= Math.min(settings.requestTimeoutMs, isMemoryShort ? Infinity : STUCK_MS)) return false;
    const isAwaited = (id: NodeId): boolean => isMemoryShort || reachability.pathOf(id) === 'responsive';
    if (query.member !== undefined) return isAwaited(query.member);
    const worker = this.member ?? router.candidatesOf(query).find(({ member }) => isAwaited(member.id))?.member.id;
    this.awaited = worker ?? this.awaited;
    return worker !== undefined;
  }

  override describe(): string {
    if (this.query.member !== undefined) return this.parts.labels.nameOf(this.query.member);
    return `queue group ${describeValue(this.group)} at ${this.parts.labels.nameOf(this.awaited)}`;
  }

  /** An emit does not tell who called it. Tracking that with AsyncLocalStorage would slow every promise up to Node.js 22. */
  override isBlockedBy(callers: number): boolean {
    const running = this.receiver.countRunning(this.group);
    return running > 0 && callers >= running;
  }
}
