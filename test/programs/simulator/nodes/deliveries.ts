import { percentilesOf } from '../percentiles.js';
import type { Instance } from './cluster.js';

/** A listener that stops need not handle what was emitted this shortly before. */
const IN_FLIGHT_MS = 2_000;

const LATE_MS = 1_000;

/** The recipient of a group event or a request. */
export const ANY = 'any';
export type Recipient = typeof ANY | Pick<Instance, 'missedAt' | 'stoppedAt'>;

export interface DeliveryFigures {
  /** Deliveries that were due and did not happen. */
  readonly lost: number;
  /** Those of them without a failed call, a count at the emitter or a later `missed` at the listener. */
  readonly lostSilently: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface Message {
  readonly sentAt: number;
  readonly awaited: Set<Recipient>;
  hasFailed: boolean;
}

/** Records who should get each message, and who did. */
export class Deliveries {
  /** When the last delivery happened that took over a second. */
  lastLateAt = -Infinity;
  private readonly open = new Map<number, Message>();
  private readonly latencies: number[] = [];
  private nextId = 0;

  constructor(private readonly clock: { readonly now: number }) {}

  get count(): number {
    return this.latencies.length;
  }

  get isComplete(): boolean {
    return [...this.open.values()].every(message => message.hasFailed || missingOf(message).length === 0);
  }

  /** Returns the id of a message that is sent now. */
  expect(recipients: readonly Recipient[]): number {
    this.open.set(this.nextId, { sentAt: this.clock.now, awaited: new Set(recipients), hasFailed: false });
    return this.nextId++;
  }

  recordArrival(id: number, recipient: Recipient): void {
    const message = this.open.get(id);
    if (!message?.awaited.delete(recipient)) return;
    this.latencies.push(this.clock.now - message.sentAt);
    if (this.clock.now - message.sentAt > LATE_MS) this.lastLateAt = this.clock.now;
    if (message.awaited.size === 0) this.open.delete(id);
  }

  recordFailure(id: number): void {
    const message = this.open.get(id);
    if (message !== undefined) message.hasFailed = true;
  }

  /** How many running listeners have neither got a message nor raised `missed` since, although its call did not fail. */
  countUnaware(id: number): number {
    const message = this.open.get(id);
    if (message === undefined || message.hasFailed) return 0;
    return [...message.awaited].filter(
      each => each !== ANY && each.stoppedAt === Infinity && each.missedAt < message.sentAt,
    ).length;
  }

  /** @param counted How many messages the emitters' metrics report as lost. */
  figures(counted: number): DeliveryFigures {
    let lost = 0;
    let lostSilently = 0;
    for (const message of this.open.values()) {
      const missing = missingOf(message);
      const unaware = missing.filter(each => each === ANY || each.missedAt < message.sentAt).length;
      lost += missing.length;
      if (unaware > 0 && !message.hasFailed && counted-- <= 0) lostSilently += unaware;
    }
    const { p50, p99 } = percentilesOf(Float64Array.from(this.latencies));
    return { lost, lostSilently, p50Ms: p50, p99Ms: p99 };
  }
}

function missingOf({ awaited, sentAt }: Message): Recipient[] {
  return [...awaited].filter(each => each === ANY || each.stoppedAt > sentAt + IN_FLIGHT_MS);
}
