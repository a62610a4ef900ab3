import type { NodeId } from '../base/node-id.js';
import type { LeftBehindReason } from '../context/engine-event.js';
import { BYSTANDER_POSITION, type Progress } from '../wire/flow-frames.js';
import { costOf } from './recent-rate.js';

/**
 * A listener is left behind if it is this many times slower than the median. A little above the promised 4, for the error
 * of the measurement.
 */
const SLOW_RATIO = 5;

/** The same where the link is the limit. A full link also carries retransmissions, so it looks up to twice as slow as it is. */
const SLOW_LINK_RATIO = 8;

/** It must be so for this long, ms, because a burst starts with duplicates. The time shrinks as the ratio grows. */
const SLOW_MS = 4_000;

/** Evidence for that verdict: the listener's busy time, ms. Those that it is compared with may show these sequences instead. */
const MIN_BUSY_MS = 500;
const MIN_DONE = 4;

/** A listener is silent after it has ignored this many polls, and for this long, ms. One slow turn of the origin is no proof. */
const SILENT_POLLS = 5;
const SILENT_MS = 1_500;

/** A listener that holds the origin up for this long without receiving anything is stalled, ms. */
const STALLED_MS = 3_000;

/** Slow start: a listener's own limit takes half a second, so the lead begins at this part and grows with its progress. */
const START_SHARE = 1 / 3;

/** A listener that was left behind is followed again when it has kept up for this long, ms. */
const RECOVERY_MS = 3_000;

/** A listener that has not reported for this long is forgotten, ms. One that was left behind is remembered for longer. */
const FORGET_MS = 5_000;
const FORGET_LEFT_BEHIND_MS = 30_000;

const MAX_LISTENERS = 4_096;

interface Listener {
  progress: Progress;
  reportedAt: number;
  /** When its position last rose, or the origin last did not wait for it. */
  advancedAt: number;
  /** When it was last seen beyond its limits. */
  behindAt: number;
  slowSince: number;
  unansweredPolls: number;
  unansweredSince: number;
  leftBehind: LeftBehindReason | undefined;
}

/** The origin's own state. Positions are sequences. */
export interface SenderState {
  readonly sequence: number;
  /** How far it may be ahead of a listener, so that the gaps still fit the repair caches, and the rest an outbox. */
  readonly maxUnsettled: number;
  readonly maxInFlight: number;
  /** The last sequence that it can no longer retransmit. */
  readonly evicted: number;
  /** Time per sequence that it would need if it followed nobody, ms. */
  readonly costMs: number;
}

/** The lowest of the listeners' limits, and whose it is. */
class Limit {
  sequence = Infinity;
  listener: NodeId | undefined;

  lower(sequence: number, listener: NodeId): void {
    if (sequence >= this.sequence) return;
    this.sequence = sequence;
    this.listener = listener;
  }
}

/** The listeners that have reported to this origin, and which of them it waits for. */
export class FollowedListeners {
  /** The sequences from which the promise of a broadcast waits: that of any message, and that of an event. */
  readonly all = new Limit();
  readonly events = new Limit();
  /** The sequence from which a followed listener's backlog could overflow an outbox or the repair caches. */
  backlogLimit = Infinity;
  /** Whether a followed listener's handler backlog is about to drop events. */
  isShortOfMemory = false;
  private readonly listeners = new Map<NodeId, Listener>();

  constructor(
    private readonly isLive: (id: NodeId) => boolean,
    private readonly isAddressed: (id: NodeId) => boolean,
    private readonly onLeftBehind: (id: NodeId, reason: LeftBehindReason) => void,
  ) {}

  get size(): number {
    return this.listeners.size;
  }

  get leftBehind(): NodeId[] {
    return [...this.listeners].flatMap(([id, { leftBehind }]) => (leftBehind === undefined ? [] : id));
  }

  /** False for a member that is left behind, or has no use for the stream. */
  isFollowed(id: NodeId): boolean {
    const listener = this.listeners.get(id);
    return listener?.leftBehind === undefined && listener?.progress.settled !== BYSTANDER_POSITION;
  }

  reported(progress: Progress, now: number): void {
    let listener = this.listeners.get(progress.listener);
    if (listener === undefined) {
      if (this.listeners.size >= MAX_LISTENERS) return;
      listener = {
        progress,
        reportedAt: now,
        advancedAt: now,
        behindAt: now,
        slowSince: Infinity,
        unansweredPolls: 0,
        unansweredSince: now,
        leftBehind: undefined,
      };
      this.listeners.set(progress.listener, listener);
    }
    if (progress.settled > listener.progress.settled || progress.arrived > listener.progress.arrived)
      listener.advancedAt = now;
    listener.progress = progress;
    listener.reportedAt = now;
    listener.unansweredPolls = 0;
    if (progress.busyMs < MIN_BUSY_MS) listener.slowSince = Infinity;
  }

  polled(now: number): void {
    for (const listener of this.listeners.values())
      if (listener.unansweredPolls++ === 0) listener.unansweredSince = now;
  }

  /** Recomputes the limits, and decides which listeners are left behind. */
  update(sender: SenderState, isWaiting: boolean, now: number): void {
    this.all.sequence = this.events.sequence = this.backlogLimit = Infinity;
    this.isShortOfMemory = false;
    let medianMs: number | undefined;
    for (const [id, listener] of this.listeners) {
      const { progress, reportedAt, leftBehind } = listener;
      if (now - reportedAt >= (leftBehind === undefined ? FORGET_MS : FORGET_LEFT_BEHIND_MS) || !this.isLive(id)) {
        this.listeners.delete(id);
        continue;
      }
      const backlogLimit = Math.min(progress.settled + sender.maxUnsettled, progress.arrived + sender.maxInFlight);
      const startLimit = progress.arrived + START_SHARE * sender.maxInFlight + 2 * progress.done;
      const limit = Math.min(progress.limit, backlogLimit, startLimit);
      const eventLimit = Math.min(limit, progress.eventLimit);
      if (limit > sender.sequence || !isWaiting || isSilent(listener, now)) listener.advancedAt = now;
      if (eventLimit <= sender.sequence) {
        listener.behindAt = now;
        if (leftBehind === undefined && (isWaiting || isSilent(listener, now))) {
          listener.leftBehind = judge(listener, sender, (medianMs ??= this.medianCostMs()), now);
          if (listener.leftBehind !== undefined) this.onLeftBehind(id, listener.leftBehind);
        }
      } else if (now - listener.behindAt >= RECOVERY_MS) listener.leftBehind = undefined;
      if (listener.leftBehind !== undefined || isSilent(listener, now)) continue;
      this.all.lower(limit, id);
      this.events.lower(eventLimit, id);
      this.backlogLimit = Math.min(this.backlogLimit, backlogLimit);
      this.isShortOfMemory ||= progress.eventLimit === 0;
    }
  }

  /** Of the listeners that handle the events, if there are any: the others would make every handler look slow. */
  private medianCostMs(): number {
    const all = Array.from(this.listeners.values(), ({ progress }) => progress);
    const handling = orAll(all, ({ isHandling }) => isHandling);
    const addressed = orAll(handling, ({ listener }) => this.isAddressed(listener));
    const measured = orAll(addressed, ({ isSampled }) => isSampled).filter(
      ({ done, busyMs }) => done >= MIN_DONE || busyMs >= MIN_BUSY_MS,
    );
    const costs = measured.map(costOf).sort((a, b) => a - b);
    // The lower one of two, so that one of two listeners can be too slow.
    return costs[(costs.length - 1) >> 1] ?? Infinity;
  }
}

/** Why a listener that is beyond its limits must be left behind, if it must. */
function judge(listener: Listener, sender: SenderState, medianMs: number, now: number): LeftBehindReason | undefined {
  const { progress } = listener;
  if (progress.settled < sender.evicted) return isSilent(listener, now) ? 'silent' : 'slow';
  if (isSilent(listener, now)) return undefined;
  if (now - listener.advancedAt >= STALLED_MS) return 'stalled';
  // Busy time misses the time spent keeping pace with the origin, so both add up.
  const allowedMs = (progress.limit < Infinity ? SLOW_LINK_RATIO : SLOW_RATIO) * (sender.costMs + medianMs);
  const slowness = progress.busyMs < MIN_BUSY_MS ? 0 : costOf(progress) / allowedMs;
  listener.slowSince = slowness > 1 ? Math.min(listener.slowSince, now) : Infinity;
  return (now - listener.slowSince) * slowness ** 2 >= SLOW_MS ? 'slow' : undefined;
}

/** Nothing waits for a silent listener, until its next report. */
function isSilent({ unansweredPolls, unansweredSince }: Listener, now: number): boolean {
  return unansweredPolls >= SILENT_POLLS && now - unansweredSince >= SILENT_MS;
}

function orAll(reports: Progress[], test: (progress: Progress) => boolean): Progress[] {
  return reports.some(test) ? reports.filter(test) : reports;
}
