import type { OriginStream } from '../broadcast/stream/origin-stream.js';
import type { HandlerLoad } from '../context/engine-options.js';
import type { Progress } from '../wire/flow-frames.js';
import { KEPT_SEQUENCES, RecentRate } from './recent-rate.js';

/** A listener whose link or CPU is the limit lets the origin lead by this much of its time, ms. */
const WINDOW_MS = 1_200;
const MIN_WINDOW_SEQUENCES = 32;

/** The limit moves in steps of this part of the window. The bursts that follow show the origin how fast the others are. */
const WINDOW_STEP = 1 / 3;

/** Busy time after which the link's rate counts as known, and the listener as behind, ms. */
const BEHIND_MS = 200;

/** Busy time after which further copies of the stream are taken to delay it, ms. */
const SATURATED_MS = 100;

/** While less than this part of a poll's increment is missing, the listener waits for repairs rather than for its link. */
const LOSS_SHARE = 1 / 8;

/** A listener that handles fewer of the events than this is a bystander. */
const HANDLING_SHARE = 1 / 16;

/** Each sample with traffic ages the measured mix of events by this much, ms, which halves its weight. */
const MIX_STEP_MS = 1_400;

/** A backlog without room still takes an event after this pause, ms, because the next may be for another pattern. */
const PAUSE_MS = 1_000;

/** It also takes as many sequences as have passed without waiting for a handler, up to this many. */
const MAX_PASSED = 1_024;

const NO_HANDLERS: HandlerLoad = { utilization: 0, waiting: 0, queued: 0, room: Infinity, handled: 0, ignored: 0 };

/** Measures how well this node keeps up with one stream. */
export class StreamProgress {
  /** The origin's position in its last poll. */
  private head = 0;
  private tolerance = 0;
  private arrived: number;
  private skipped: number;
  private isLinkBusy = false;
  private readonly link = new RecentRate();
  private readonly total = new RecentRate(KEPT_SEQUENCES);
  /** Sequences that have arrived, and those of them that had to wait for a handler. */
  private readonly arrivals = new RecentRate();
  private readonly queued = new RecentRate();
  private readonly handled = new RecentRate();
  private readonly ignored = new RecentRate();
  private limit = Infinity;
  /** Sequences that have arrived since one last had to wait for a handler. */
  private passed = 0;
  private load: HandlerLoad;

  constructor(
    readonly stream: OriginStream,
    load: HandlerLoad | undefined,
    private sampledAt: number,
  ) {
    this.load = load ?? NO_HANDLERS;
    this.arrived = this.countArrived();
    this.skipped = stream.skipped;
  }

  /** Whether the origin should know of this node's limits. */
  get isBehind(): boolean {
    return (this.isLinkBusy && this.link.busyMs >= BEHIND_MS) || this.load.room < Infinity || this.hasOldGap;
  }

  /** Whether this node is behind because its source's segments queue on the way, rather than because its source is behind. */
  get isSaturated(): boolean {
    const { upstream, links } = this.stream;
    if (!this.isLinkBusy || this.link.busyMs < SATURATED_MS || upstream === undefined) return false;
    return (links.get(upstream)?.held ?? 0) - this.arrived > (this.head - this.arrived) / 2;
  }

  /** Whether there is nothing left to work off. */
  get isIdle(): boolean {
    return this.settled >= this.head && this.load.room === Infinity;
  }

  get settled(): number {
    return this.stream.window.firstUnexcused - 1;
  }

  /** Call after `sample()`. */
  polled(sequence: number): void {
    if (sequence === this.head) return;
    this.tolerance = Math.max(0, Math.floor(LOSS_SHARE * (sequence - (this.head || this.arrived))));
    this.head = sequence;
    this.isLinkBusy = this.head - this.arrived > this.tolerance;
  }

  sample(load = NO_HANDLERS, now: number): void {
    const ms = now - this.sampledAt;
    const arrived = this.countArrived();
    const count = Math.max(0, arrived - this.arrived);
    const wasLinkBusy = this.isLinkBusy;
    this.isLinkBusy = this.head - arrived > this.tolerance;
    // It changed at some time since the last sample.
    const linkShare = (Number(wasLinkBusy) + Number(this.isLinkBusy)) / 2;
    const before = this.load;
    this.link.add(ms, ms * linkShare, count);
    // Skipped sequences cost nothing. Counting them would make the zones that get those messages look slow.
    const received = Math.max(0, count - (this.stream.skipped - this.skipped));
    this.total.add(ms, ms * Math.max(linkShare, load.utilization), received - (load.waiting - before.waiting));
    this.handled.add(ms, 0, load.handled - before.handled);
    this.ignored.add(ms, 0, load.ignored - before.ignored);
    // These two follow the traffic rather than the clock, because the origin sends nothing while it waits.
    const trafficMs = count > 0 ? MIX_STEP_MS : 0;
    this.arrivals.add(trafficMs, 0, count);
    this.queued.add(trafficMs, 0, Math.max(0, load.queued - before.queued));
    this.passed = load.queued > before.queued ? 0 : Math.min(MAX_PASSED, this.passed + count);
    this.arrived = Math.max(this.arrived, arrived);
    this.skipped = this.stream.skipped;
    this.load = load;
    this.sampledAt = now;
  }

  /** @param isDispatched whether the host has seen every event that has arrived. */
  report(
    isDispatched: boolean,
  ): Pick<Progress, 'settled' | 'arrived' | 'limit' | 'eventLimit' | 'busyMs' | 'done' | 'isHandling'> {
    const { load, total } = this;
    return {
      settled: this.settled,
      arrived: this.arrived,
      limit: this.updateLimit(),
      eventLimit: this.eventLimit(isDispatched),
      busyMs: total.busyMs,
      done: total.done,
      isHandling: load.waiting > 0 || this.handled.done > HANDLING_SHARE * this.ignored.done,
    };
  }

  private get hasOldGap(): boolean {
    const knownAt = this.stream.gap?.requests[0]?.knownAt ?? Infinity;
    return this.sampledAt - knownAt >= BEHIND_MS;
  }

  private eventLimit(isDispatched: boolean): number {
    const { load, arrived, stream } = this;
    if (load.room < 0) return 0;
    // Events that need no slow handler do not use up the room.
    if (load.room > 0) return arrived + load.room * Math.max(1, (this.arrivals.done + 1) / (this.queued.done + 1));
    if (!isDispatched || stream.window.hasGap) return arrived;
    return arrived + Math.max(this.passed, Number(this.sampledAt - stream.activeAt >= PAUSE_MS));
  }

  private updateLimit(): number {
    const { link } = this;
    if (link.busyMs < BEHIND_MS) return (this.limit = Infinity);
    const window = Math.max(MIN_WINDOW_SEQUENCES, (WINDOW_MS * link.done) / link.busyMs);
    const limit = this.arrived + window;
    if (Math.abs(limit - this.limit) >= WINDOW_STEP * window) this.limit = limit;
    return this.limit;
  }

  /** The position that the stream would have without its gaps. */
  private countArrived(): number {
    const { window } = this.stream;
    const highest = Math.max(window.highest, window.excused);
    return window.hasGap ? highest - window.countUnexcused(highest) : highest;
  }
}
