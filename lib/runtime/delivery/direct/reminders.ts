import { type NodeId, put } from '../../../engine/index.js';
import type { Lane } from '../log/lane.js';
import type { Position } from '../log/topic.js';
import { isShort, shortenPositions } from '../messages/positions-messages.js';
import type { LateStage, ListenerSender } from './listener-sender.js';

/**
 * A listener that nothing else reaches is reminded after this many ms, and then at this interval. It raises `missed` 9 s
 * later, and so within the promised 15 s.
 */
const UNTOLD_MS = 4_000;

export interface FenceOptions {
  /** By default, it is for all members. */
  readonly to?: NodeId;
  /** Set if its events are late. */
  readonly stage?: LateStage;
}

/**
 * Tells silent or slow listeners by gossip that they lack events. Every member carries a reminder, perhaps over a full link, so
 * it names only each listener's last event. One that is down gets its reminder when it returns, even if this node has
 * crashed by then. Times are monotonic ms.
 */
export class Reminders {
  private readonly sentAt = new WeakMap<Lane, number>();
  /** The events that reminders have last named for each listener. */
  private readonly named = new WeakMap<ListenerSender, readonly Position[]>();
  private readonly late: Record<LateStage, Map<Lane, Map<number, Position>>> = {
    forewarning: new Map(),
    warning: new Map(),
  };

  constructor(
    private readonly gossip: (lane: Lane, positions: Position[], now: number, options?: FenceOptions) => void,
  ) {}

  /** The next review names these events in one reminder for the lane. */
  addLate(stage: LateStage, lane: Lane, positions: readonly Position[]): void {
    const lanes = this.late[stage];
    const bySequence = lanes.get(lane) ?? put(lanes, lane, new Map<number, Position>());
    for (const position of positions) bySequence.set(position.sequence, position);
  }

  /** @param listeners all that have something to confirm. */
  review(listeners: ReadonlySet<ListenerSender>, now: number): void {
    for (const listener of listeners) {
      const warning = this.late.warning.get(listener.lane);
      if (warning !== undefined) listener.recordGossipedWarning(warning, now);
    }
    this.gossipLate('warning', now);
    this.gossipLate('forewarning', now);
    for (const listener of listeners) {
      const { lane } = listener;
      if (now - (this.sentAt.get(lane) ?? -Infinity) < UNTOLD_MS || this.willNoticeGap(listener)) continue;
      if (listener.needsReminder(UNTOLD_MS, now) && this.newsFor(listener).length > 0)
        this.remind(lane, listeners, now);
    }
  }

  private gossipLate(stage: LateStage, now: number): void {
    for (const [lane, bySequence] of this.late[stage]) this.gossip(lane, [...bySequence.values()], now, { stage });
    this.late[stage].clear();
  }

  /** Covers the lane's other listeners too. One that has just fallen silent could not wait for the next reminder. */
  private remind(lane: Lane, listeners: ReadonlySet<ListenerSender>, now: number): void {
    const bySequence = new Map<number, Position>();
    for (const listener of listeners) {
      if (listener.lane !== lane) continue;
      const news = this.newsFor(listener);
      if (isShort(news)) for (const position of news) bySequence.set(position.sequence, position);
      // Other members would take the position that stands for older topics as their own.
      else this.gossip(lane, shortenPositions(news), now, { to: listener.member.id });
      this.named.set(listener, listener.lastOwed);
    }
    this.sentAt.set(lane, now);
    if (bySequence.size > 0) this.gossip(lane, [...bySequence.values()], now);
  }

  /** A member that is down is sent nothing, so the name of one event from that time stands for all later ones. */
  private willNoticeGap(listener: ListenerSender): boolean {
    const { isDown, downSince } = listener.member;
    const named = this.named.get(listener) ?? [];
    return isDown && named.some(({ at, topic }) => at > downSince && topic.service === undefined);
  }

  private newsFor(listener: ListenerSender): Position[] {
    const named = new Set(this.named.get(listener)?.map(({ sequence }) => sequence));
    return listener.lastOwed.filter(({ sequence }) => !named.has(sequence));
  }
}
