import type { NodeId } from '../base/node-id.js';
import type { LeftBehindReason } from '../context/engine-event.js';
import type { Progress } from '../wire/flow-frames.js';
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

/** A listener that has not reported for this long is forgotten, ms. */
const FORGET_MS = 5_000;

const MAX_LISTENERS = 4_096;

interface Listener {
  progress: Progress;
  reportedAt: number;
  /** When its position last rose, or the origin last did not wait for it. */
  advancedAt: number;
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

/** The listeners that have reported to this origin, and which of them it waits for. */
export class FollowedListeners {
  /** How far the slowest followed listener lets the origin send: anything, and the application's events. */
  limit = Infinity;
  eventLimit = Infinity;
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

  reported(progress: Progress, sender: SenderState, now: number): void {
    let listener = this.listeners.get(progress.listener);
    if (listener === undefined) {
      if (this.listeners.size >= MAX_LISTENERS) return;
      listener = {
        progress,
        reportedAt: now,
        advancedAt: now,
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
    const hasCaughtUp = Math.min(limitOf(progress, sender), progress.eventLimit) > sender.sequence;
    if (listener.leftBehind === 'silent' || (hasCaughtUp && listener.leftBehind === 'stalled'))
      listener.leftBehind = undefined;
    else if (hasCaughtUp && listener.leftBehind === 'slow' && this.slownessOf(progress, sender) <= 1)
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
        else if (staysSlow(listener, this.slownessOf(progress, sender, (medianMs ??= this.medianCostMs())), now))
          listener.leftBehind = 'slow';
      }
      if (listener.leftBehind !== undefined) this.onLeftBehind(id, listener.leftBehind);
      else {
        this.limit = Math.min(this.limit, limit);
        this.eventLimit = Math.min(this.eventLimit, limit, progress.eventLimit);
      }
    }
  }

  /** Above 1 for a listener that is too slow. Busy time misses the time spent keeping pace with the origin, so both add up. */
  private slownessOf(progress: Progress, sender: SenderState, medianMs = this.medianCostMs()): number {
    const ratio = progress.limit < Infinity ? SLOW_LINK_RATIO : SLOW_RATIO;
    return progress.busyMs < MIN_BUSY_MS ? 0 : costOf(progress) / (ratio * (sender.costMs + medianMs));
  }

  /** Of the listeners that handle the events, if there are any: the others would make every handler look slow. */
  private medianCostMs(): number {
    const all = [...this.listeners.values()]
      .filter(({ leftBehind }) => leftBehind !== 'silent')
      .map(each => each.progress);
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

function staysSlow(listener: Listener, slowness: number, now: number): boolean {
  listener.slowSince = slowness > 1 ? Math.min(listener.slowSince, now) : Infinity;
  return (now - listener.slowSince) * slowness ** 2 >= SLOW_MS;
}

function limitOf({ settled, arrived, limit }: Progress, { maxUnsettled, maxInFlight }: SenderState): number {
  return Math.min(limit, settled + maxUnsettled, arrived + maxInFlight);
}

function orAll(reports: Progress[], test: (progress: Progress) => boolean): Progress[] {
  return reports.some(test) ? reports.filter(test) : reports;
}
