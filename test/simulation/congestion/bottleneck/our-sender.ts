import { PacedFlow } from '../../../../lib/engine/congestion/paced-flow.js';
import { RoundTrip } from '../../../../lib/engine/congestion/round-trip.js';
import type { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { WIRE_HEADER_BYTES } from '../../../programs/simulator/load/access-links.js';
import { type Bottleneck, type Clock } from './bottleneck.js';

const DATAGRAM_BYTES = 1_200;
const REQUEST_BYTES = 26;

/** Timers of an event loop do not come sooner than this after each other, ms. */
const TIMER_MS = 1;

/** The clock of the receiver is ahead by this, ms. */
const CLOCK_OFFSET_MS = 12_345;

export interface OurSenderOptions {
  /** One-way delay without a queue, ms, and most that is added by chance. */
  readonly latencyMs: number;
  readonly jitterMs: number;
  /** Share of datagrams and of reports that is lost by chance. */
  readonly loss: number;
  readonly startAt: number;
  /** Share of the sender's timers that fire 2 to 10 ms late. */
  readonly lateTimers?: number;
  /** Until then no report comes back, ms: the receiver gets no processor. */
  readonly deafUntil?: number;
  /** What the clock of the receiver shows, less its offset, ms: another time where it is being slewed, or stood still. */
  readonly receiverClock?: (now: number) => number;
}

/** A flow of ours with always more to send, and the receiver that reports. */
export class OurSender {
  readonly flow: PacedFlow;
  /** Payload that arrived, bytes. */
  delivered = 0;
  private session = 1;
  private counter = 0;
  private received = 0;

  constructor(
    private readonly clock: Clock,
    private readonly link: Bottleneck,
    private readonly random: SeededRandom,
    private readonly options: OurSenderOptions,
  ) {
    const heartbeats = new RoundTrip();
    heartbeats.sample(2 * options.latencyMs, 0);
    this.flow = new PacedFlow(heartbeats);
    clock.at(options.startAt, () => this.pump());
  }

  /** A new session takes the place of the old one: both sides count its datagrams from 0 on. */
  rekey(): void {
    this.session++;
    this.counter = 0;
    this.received = 0;
  }

  private pump(): void {
    const { clock, flow } = this;
    let readyAt: number;
    do {
      readyAt = flow.readyAt(clock.now);
      if (flow.shouldRequestReport(clock.now)) this.send(REQUEST_BYTES, false);
      if (readyAt <= clock.now) this.send(DATAGRAM_BYTES, true);
    } while (readyAt <= clock.now);
    const { lateTimers } = this.options;
    const lateMs = lateTimers && this.random.unit() < lateTimers ? 2 + 8 * this.random.unit() : 0;
    clock.at(Math.max(clock.now + TIMER_MS, readyAt) + lateMs, () => this.pump());
  }

  private send(bytes: number, isData: boolean): void {
    const { clock, options, random } = this;
    const { session } = this;
    const counter = this.counter++;
    this.flow.sent(session, counter, bytes, isData, clock.now);
    this.link.send(bytes + WIRE_HEADER_BYTES, () => {
      if (random.unit() < options.loss) return;
      const delay = options.latencyMs + options.jitterMs * random.unit();
      clock.at(clock.now + delay, () => this.arrive(session, counter, isData ? bytes : 0));
    });
  }

  private arrive(session: number, counter: number, dataBytes: number): void {
    const { clock, options, random, flow } = this;
    this.delivered += dataBytes;
    if (session !== this.session) return;
    this.received++;
    if (dataBytes > 0 || clock.now < (options.deafUntil ?? 0) || random.unit() < options.loss) return;
    const arrivedAt = CLOCK_OFFSET_MS + (options.receiverClock?.(clock.now) ?? clock.now);
    const report = { counter, received: this.received, arrivedAt, window: 4 * 1024 * 1024 };
    clock.at(clock.now + options.latencyMs, () => flow.onReport(session, report, 1, clock.now));
  }
}
