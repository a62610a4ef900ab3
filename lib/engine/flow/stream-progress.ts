import type { OriginStream } from '../broadcast/stream/origin-stream.js';
import { areHandlersBusy, type HandlerLoad } from '../context/engine-options.js';
import type { Progress } from '../wire/flow-frames.js';
import { RecentRate } from './recent-rate.js';

/** Busy time after which the listener counts as behind, ms. */
const BEHIND_MS = 200;

/** Busy time after which further copies of the stream are taken to delay it, ms. */
const SATURATED_MS = 100;

/** While less than this part of a poll's increment is missing, the listener waits for repairs rather than for its link. */
const LOSS_SHARE = 1 / 8;

/** A cost is remembered for this many sequences, however slowly a stream goes. */
const KEPT_SEQUENCES = 8;

const NO_HANDLERS: HandlerLoad = { utilization: 0, waiting: 0, waitingSegments: 0, room: Infinity, handled: 0 };

/** Measures how well this node keeps up with one stream. */
export class StreamProgress {
  /** The origin's position in its last poll. */
  private head = 0;
  private tolerance = 0;
  private arrived: number;
  private skipped: number;
  private isLinkBusy = false;
  private readonly link = new RecentRate();
  /** Origins of releases 0.3.0 and 0.4.0 judge a listener by this rate. */
  private readonly total = new RecentRate(KEPT_SEQUENCES);
  private readonly handled = new RecentRate();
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

  get isWorking(): boolean {
    return this.arrived < this.head || areHandlersBusy(this.load);
  }

  get settled(): number {
    return this.stream.window.firstUnaccounted - 1;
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
    this.total.add(
      ms,
      ms * Math.max(linkShare, load.utilization),
      received - (load.waitingSegments - before.waitingSegments),
    );
    this.handled.add(ms, 0, load.handled - before.handled);
    this.arrived = Math.max(this.arrived, arrived);
    this.skipped = this.stream.skipped;
    this.load = load;
    this.sampledAt = now;
  }

  report(): Omit<Progress, 'hops' | 'origin' | 'listener' | 'isSampled'> {
    const { waiting, waitingSegments, room, isFull } = this.load;
    return {
      settled: this.settled,
      arrived: this.arrived,
      limit: Infinity,
      eventLimit: isFull ? 0 : this.arrived + room * (waiting > 0 ? waitingSegments / waiting : 1),
      busyMs: this.total.busyMs,
      done: this.total.done,
      isHandling: waiting > 0 || this.handled.done > this.link.done / 2,
      isBusy: areHandlersBusy(this.load),
      handlers: room < Infinity ? [waiting, room] : undefined,
    };
  }

  private get hasOldGap(): boolean {
    const knownAt = this.stream.gap?.requests[0]?.knownAt ?? Infinity;
    return this.sampledAt - knownAt >= BEHIND_MS;
  }

  /** The position that the stream would have without its gaps. */
  private countArrived(): number {
    const { window } = this.stream;
    const highest = Math.max(window.highest, window.accountedUpTo);
    return window.hasGap ? highest - window.countUnaccounted(highest) : highest;
  }
}
