import type { OriginStream } from '../broadcast/stream/origin-stream.js';
import type { HandlerLoad } from '../context/engine-options.js';
import type { Progress } from '../wire/flow-frames.js';
import { RecentRate } from './recent-rate.js';

/** A listener whose link or CPU is the limit lets the origin lead by this much of its time, ms. */
const WINDOW_MS = 1_200;
const MIN_WINDOW_SEQUENCES = 32;

/** The limit moves in steps of this part of the window. The bursts that follow show the origin how fast the others are. */
const WINDOW_STEP = 1 / 3;

/** Busy time after which the link's rate counts as known, and the listener as behind, ms. */
const BEHIND_MS = 200;

/** While less than this part of a poll's increment is missing, the listener waits for repairs rather than for its link. */
const LOSS_SHARE = 1 / 8;

/** A listener that handles fewer of the events than this is a bystander. */
const HANDLING_SHARE = 1 / 16;

const NO_HANDLERS: HandlerLoad = { utilization: 0, waiting: 0, queued: 0, room: Infinity, handled: 0, ignored: 0 };

/** Measures how well this node keeps up with one stream. */
export class StreamProgress {
  /** The origin's position in its last poll. */
  private head = 0;
  private tolerance = 0;
  private arrived: number;
  private isLinkBusy = false;
  private readonly link = new RecentRate();
  private readonly total = new RecentRate();
  /** Sequences that have arrived, and those of them that had to wait for a handler. */
  private readonly arrivals = new RecentRate();
  private readonly queued = new RecentRate();
  private readonly handled = new RecentRate();
  private readonly ignored = new RecentRate();
  private limit = Infinity;
  private load: HandlerLoad;

  constructor(
    readonly stream: OriginStream,
    load: HandlerLoad | undefined,
    private sampledAt: number,
  ) {
    this.load = load ?? NO_HANDLERS;
    this.arrived = this.countArrived();
  }

  /** Whether the origin should know of this node's limits. */
  get isBehind(): boolean {
    return (this.isLinkBusy && this.link.busyMs >= BEHIND_MS) || this.load.room < Infinity || this.hasOldGap;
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
    if (sequence <= this.head) return;
    this.tolerance = Math.floor(LOSS_SHARE * (sequence - (this.head || this.arrived)));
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
    this.total.add(ms, ms * Math.max(linkShare, load.utilization), count - (load.waiting - before.waiting));
    this.handled.add(ms, 0, load.handled - before.handled);
    this.ignored.add(ms, 0, load.ignored - before.ignored);
    // These two follow the traffic rather than the clock, because the origin sends nothing while it waits.
    const trafficMs = count > 0 ? 2 * BEHIND_MS : 0;
    this.arrivals.add(trafficMs, 0, count);
    this.queued.add(trafficMs, 0, Math.max(0, load.queued - before.queued));
    this.arrived = Math.max(this.arrived, arrived);
    this.load = load;
    this.sampledAt = now;
  }

  report(): Pick<Progress, 'settled' | 'limit' | 'eventLimit' | 'busyMs' | 'done' | 'isHandling'> {
    const { load, total, arrived } = this;
    // Events that need no slow handler do not use up the room.
    const sequencesPerQueued = Math.max(1, (this.arrivals.done + 1) / (this.queued.done + 1));
    return {
      settled: this.settled,
      limit: this.updateLimit(),
      eventLimit: arrived + load.room * sequencesPerQueued,
      busyMs: total.busyMs,
      done: total.done,
      isHandling: load.waiting > 0 || this.handled.done >= HANDLING_SHARE * this.ignored.done,
    };
  }

  private get hasOldGap(): boolean {
    const knownAt = this.stream.gap?.requests[0]?.knownAt ?? Infinity;
    return this.sampledAt - knownAt >= BEHIND_MS;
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
