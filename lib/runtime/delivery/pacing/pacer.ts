import type { LeftBehindReason, NodeId } from '../../../engine/index.js';
import { describeValue } from '../../base/errors.js';
import type { EmitWait, EmitWaits } from '../../pump/emit-waits.js';
import type { ListenerSender } from '../direct/listener-sender.js';
import type { Topic } from '../log/topic.js';

/** Emits wait this long for a listener that has stopped answering, ms. */
const SILENT_MS = 1_500;

/**
 * For each ms in which the emitter or the median listener works, emits may wait this long for a slower one alone. A
 * listener with a quarter of the median rate needs 3; the rest covers the error of the measurement.
 */
const PATIENCE_RATIO = 4.5;
const MAX_PATIENCE_MS = 1_000;

/** Waiting ends at this share of where it began. The burst that follows shows how fast the other listeners are. */
const RELEASE_SHARE = 1 / 2;

export interface BackpressureHost {
  readonly waits: EmitWaits;
  now(): number;
  nameOf(id: NodeId): string;
  /** Whether half of the send queue is in use. */
  isMemoryShort(): boolean;
  /** Whether the member's events wait for this node's handlers, which may be the ones that emit. */
  isAwaitedBy(id: NodeId): boolean;
  leftBehind(listener: ListenerSender, reason: LeftBehindReason): void;
}

interface Wait {
  readonly wait: EmitWait;
  /** The event's other listeners that are still working, and the last sequence that each was sent. */
  readonly working: Map<ListenerSender, number>;
  /** How many of them may work on once the median listener has finished, and when that was. */
  readonly minority: number;
  aloneSince: number;
}

/** Decides when the promise of an emit waits for the event's listeners, and which listener is too slow for that. */
export class Backpressure {
  private readonly open = new Map<ListenerSender, Wait>();
  private readonly patience = new WeakMap<ListenerSender, { ms: number; at: number }>();

  constructor(private readonly host: BackpressureHost) {}

  get isWaiting(): boolean {
    return this.open.size > 0;
  }

  /**
   * Returns a promise if the emit should wait.
   * @param unsent events of the topic that are not in the backlogs yet.
   */
  check(topic: Topic, listeners: readonly ListenerSender[], unsent: number, now: number): Promise<void> | undefined {
    let result: Promise<void> | undefined;
    for (const listener of listeners) {
      const open = this.open.size > 0 ? this.open.get(listener) : undefined;
      if (open === undefined && !this.mustWait(listener, 1, unsent, now)) continue;
      const { promise } = open?.wait ?? this.begin(listener, topic, listeners, now);
      result = result?.then(() => promise) ?? promise;
    }
    return result;
  }

  /** Call when a listener has reported, or has gone. */
  update(listener: ListenerSender, now: number): void {
    if (this.open.size === 0) return;
    const { backlog, load } = listener;
    for (const each of this.open.values()) {
      if (load.isBusy || backlog.confirmed < (each.working.get(listener) ?? Infinity)) continue;
      each.working.delete(listener);
      if (each.working.size <= each.minority) each.aloneSince = Math.min(each.aloneSince, now);
    }
    if (!this.mustWait(listener, RELEASE_SHARE, 0, now)) this.release(listener);
  }

  release(listener: ListenerSender): void {
    this.open.get(listener)?.wait.release();
  }

  /** Whether emits have stopped following the listener, so that its backlog may be dropped when memory runs out. */
  isUnpaced(listener: ListenerSender, now: number): boolean {
    return listener.load.isBehind || listener.load.slack > 0 || listener.isUnreachable(SILENT_MS, now);
  }

  private mustWait(listener: ListenerSender, share: number, unsent: number, now: number): boolean {
    const { load, member } = listener;
    const isFilling =
      load.isLinkBehind(share, now) || (load.areHandlersBehind(share, unsent) && !this.host.isAwaitedBy(member.id));
    if (!isFilling || load.isBehind || member.isDown) return false;
    if (listener.isUnreachable(SILENT_MS, now)) {
      this.host.leftBehind(listener, 'silent');
      return false;
    }
    return load.pending > ((3 + share) / 4) * load.slack || this.host.isMemoryShort();
  }

  private begin(listener: ListenerSender, topic: Topic, listeners: readonly ListenerSender[], since: number): EmitWait {
    const { host } = this;
    const { load, member } = listener;
    const others = listeners.filter(other => other !== listener && !other.isUnreachable(SILENT_MS, since));
    const describe = (): string => `${describeTopic(topic)} for ${host.nameOf(member.id)}`;
    const { pending } = load;
    const wait = host.waits.begin(describe, hasTimedOut => {
      this.open.delete(listener);
      // The listener finishes nothing, or callers keep coming. Either way, waiting only delays them.
      if (hasTimedOut && load.pending >= pending) load.slack = 2 * load.pending;
      // A pause says nothing about its rate.
      if (member.silentSince === Infinity) this.charge(listener, since, Math.max(since, entry.aloneSince), host.now());
    });
    const working = new Map(others.map(other => [other, other.lane.last]));
    const entry: Wait = { wait, working, minority: (others.length - 1) >> 1, aloneSince: Infinity };
    this.open.set(listener, entry);
    for (const other of others) if (!this.open.has(other)) other.poll(since);
    listener.poll(since);
    return wait;
  }

  private charge(listener: ListenerSender, since: number, aloneSince: number, now: number): void {
    const aloneMs = Math.max(0, now - aloneSince);
    const before = this.patience.get(listener) ?? { ms: MAX_PATIENCE_MS, at: since };
    const ms = Math.min(MAX_PATIENCE_MS, before.ms + PATIENCE_RATIO * (now - before.at - aloneMs)) - aloneMs;
    this.patience.set(listener, { ms, at: now });
    if (ms < 0) this.host.leftBehind(listener, 'slow');
  }
}

function describeTopic({ lane, pattern }: Topic): string {
  if (pattern !== undefined) return describeValue(pattern);
  return lane === '' ? 'broadcasts' : `channel ${describeValue(lane.slice(lane.indexOf(':') + 1))}`;
}
