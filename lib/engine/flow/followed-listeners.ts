import type { NodeId } from '../base/node-id.js';
import type { LeftBehindReason } from '../context/engine-event.js';
import type { Progress } from '../wire/flow-frames.js';
import { costOf } from './recent-rate.js';

/**
 * A listener is left behind if it is this many times slower than the median. A little above the promised 4, for the error
 * of the measurement.
 */
const SLOW_RATIO = 4.5;

/** Evidence for that verdict: the listener's busy time, ms, and the sequences of each listener that it is compared with. */
const MIN_BUSY_MS = 500;
const MIN_DONE = 16;

/** A listener is silent after it has ignored this many polls, and for this long, ms. One slow turn of the origin is no proof. */
const SILENT_POLLS = 5;
const SILENT_MS = 1_500;

/** A listener that holds the origin up for this long without receiving anything is stalled, ms. */
const STALLED_MS = 3_000;

/** A listener that has not reported for this long is forgotten, ms. */
const FORGET_MS = 5_000;

const MAX_LISTENERS = 4_096;

interface Listener {
  progress: Progress;
  reportedAt: number;
  /** When its position or limit last rose, or the origin last did not wait for it. */
  advancedAt: number;
  unansweredPolls: number;
  unansweredSince: number;
  leftBehind: LeftBehindReason | undefined;
}

/** The origin's own state. Positions are sequences. */
export interface SenderState {
  readonly sequence: number;
  /** How far it may be ahead of what a listener has settled, so that the rest still fits queues and repair caches. */
  readonly maxLead: number;
  /** The last sequence that it can no longer retransmit. */
  readonly evicted: number;
  /** Time per sequence that it would need if it followed nobody, ms. */
  readonly costMs: number;
}

/** The listeners that have reported to this origin, and which of them it waits for. */
export class FollowedListeners {
  /** How far the slowest followed listener lets the origin send: anything, and the application's events. */
  limit = Infinity;
  eventLimit = Infinity;
  private readonly listeners = new Map<NodeId, Listener>();

  constructor(
    private readonly isLive: (id: NodeId) => boolean,
    private readonly onLeftBehind: (id: NodeId, reason: LeftBehindReason) => void,
  ) {}

  get size(): number {
    return this.listeners.size;
  }

  get leftBehind(): NodeId[] {
    return [...this.listeners].flatMap(([id, { leftBehind }]) => (leftBehind === undefined ? [] : id));
  }

  reported(progress: Progress, sender: SenderState, now: number): void {
    let listener = this.listeners.get(progress.listener);
    if (listener === undefined) {
      if (this.listeners.size >= MAX_LISTENERS) return;
      listener = {
        progress,
        reportedAt: now,
        advancedAt: now,
        unansweredPolls: 0,
        unansweredSince: now,
        leftBehind: undefined,
      };
      this.listeners.set(progress.listener, listener);
    }
    if (progress.settled > listener.progress.settled || progress.limit > listener.progress.limit)
      listener.advancedAt = now;
    listener.progress = progress;
    listener.reportedAt = now;
    listener.unansweredPolls = 0;
    const hasCaughtUp = Math.min(limitOf(progress, sender), progress.eventLimit) > sender.sequence;
    if (listener.leftBehind === 'silent' || (hasCaughtUp && listener.leftBehind === 'stalled'))
      listener.leftBehind = undefined;
    else if (hasCaughtUp && listener.leftBehind === 'slow' && !this.isSlow(progress, sender))
      listener.leftBehind = undefined;
  }

  polled(now: number): void {
    for (const listener of this.listeners.values())
      if (listener.unansweredPolls++ === 0) listener.unansweredSince = now;
  }

  /** Recomputes the limits. Only a listener that the origin is waiting for can be left behind. */
  update(sender: SenderState, waitsFor: 'nothing' | 'events' | 'all', now: number): void {
    this.limit = this.eventLimit = Infinity;
    let medianMs: number | undefined;
    for (const [id, listener] of this.listeners) {
      if (now - listener.reportedAt >= FORGET_MS || !this.isLive(id)) {
        this.listeners.delete(id);
        continue;
      }
      if (listener.leftBehind !== undefined) continue;
      const { progress } = listener;
      const limit = limitOf(progress, sender);
      const holdsAll = waitsFor !== 'nothing' && limit <= sender.sequence;
      if (!holdsAll) listener.advancedAt = now;
      if (holdsAll || (waitsFor === 'events' && progress.eventLimit <= sender.sequence)) {
        if (listener.unansweredPolls >= SILENT_POLLS && now - listener.unansweredSince >= SILENT_MS)
          listener.leftBehind = 'silent';
        else if (holdsAll && (progress.settled < sender.evicted || now - listener.advancedAt >= STALLED_MS))
          listener.leftBehind = 'stalled';
        else if (this.isSlow(progress, sender, (medianMs ??= this.medianCostMs()))) listener.leftBehind = 'slow';
      }
      if (listener.leftBehind !== undefined) this.onLeftBehind(id, listener.leftBehind);
      else {
        this.limit = Math.min(this.limit, limit);
        this.eventLimit = Math.min(this.eventLimit, limit, progress.eventLimit);
      }
    }
  }

  /** A listener's busy time misses the time in which it kept pace with the origin, so the two add up. */
  private isSlow(progress: Progress, sender: SenderState, medianMs = this.medianCostMs()): boolean {
    return progress.busyMs >= MIN_BUSY_MS && costOf(progress) > SLOW_RATIO * (sender.costMs + medianMs);
  }

  /** Of the listeners that handle the events, if there are any: the others would make every handler look slow. */
  private medianCostMs(): number {
    const all = [...this.listeners.values()]
      .filter(({ leftBehind }) => leftBehind !== 'silent')
      .map(each => each.progress);
    const handling = orAll(all, ({ isHandling }) => isHandling);
    const measured = orAll(handling, ({ isSampled }) => isSampled).filter(({ done }) => done >= MIN_DONE);
    const costs = measured.map(costOf).sort((a, b) => a - b);
    // The lower one of two, so that one of two listeners can be too slow.
    return costs[(costs.length - 1) >> 1] ?? Infinity;
  }
}

function limitOf({ settled, limit }: Progress, { maxLead }: SenderState): number {
  return Math.min(limit, settled + maxLead);
}

function orAll(reports: Progress[], test: (progress: Progress) => boolean): Progress[] {
  return reports.some(test) ? reports.filter(test) : reports;
}
