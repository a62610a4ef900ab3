import { NEARNESS_WINDOW_MS, type RoundTrip } from '../congestion/round-trip.js';
import { WindowedMinimum } from '../congestion/windowed-minimum.js';

/** While messages flow, the round trip is measured at the first interval, or at the second while it may have grown, ms. */
const MEASURE_MS = 2_000;
const CONFIRM_MS = 250;

/** A longer round trip is believed after this many samples in a row that agree. Waits for the CPU scatter widely. */
const CONFIRMING_SAMPLES = 4;
const AGREEMENT = 1 / 8;

/** A smaller increase of the round trip is taken for jitter, ms. */
const JITTER_MS = 4;

/** The weight of a sample in the mean, as in RFC 6298. */
const MEAN_GAIN = 1 / 8;

/** The round trip of one path to a member, from acks that were sent without delay. Times are monotonic ms. */
export class PathDelay {
  /** The round trip without queues and pauses. Undefined before the first sample. */
  usualMs: number | undefined;
  /** The recent mean, with queues and pauses. Undefined before the first sample. */
  meanMs: number | undefined;
  lastMs = 0;
  private sampledAt = -Infinity;
  private readonly minimum = new WindowedMinimum(NEARNESS_WINDOW_MS);
  /** Consecutive samples that agree on a longer round trip. */
  private increase: { readonly ms: number; samples: number; at: number } | undefined;
  private requestedAt = -Infinity;

  /** Whether the last sample has waited on its way. */
  get hasQueue(): boolean {
    return isSlower(this.lastMs - JITTER_MS, this.minimum.value);
  }

  /** Whether the last sample was longer than usual, because of a new queue or a pause. */
  get isRising(): boolean {
    return this.increase !== undefined;
  }

  /** Returns whether the next ack should be a sample, and if so records the request. */
  requestSample(now: number): boolean {
    const intervalMs = this.isRising ? CONFIRM_MS : MEASURE_MS;
    if (now - Math.max(this.sampledAt, this.requestedAt) < intervalMs) return false;
    this.requestedAt = now;
    return true;
  }

  /** Until the first sample, the round trip of the heartbeats stands in. */
  assume({ smoothedMs, lastMs, lastAt }: RoundTrip): void {
    // The lower of the two, because the last heartbeat may have waited for a pause.
    if (this.usualMs === undefined && smoothedMs !== undefined) this.sample(Math.min(lastMs, smoothedMs), lastAt);
  }

  sample(ms: number, now: number): void {
    this.lastMs = ms;
    this.meanMs ??= ms;
    this.meanMs += MEAN_GAIN * (ms - this.meanMs);
    this.sampledAt = now;
    this.minimum.sample(ms, now);
    this.usualMs = Math.min(ms, this.usualMs ?? ms);
    if (isSlower(ms - JITTER_MS, this.usualMs)) this.confirmIncrease(ms, now);
    else this.increase = undefined;
  }

  private confirmIncrease(ms: number, now: number): void {
    const { increase } = this;
    if (increase === undefined || Math.abs(ms - increase.ms) > AGREEMENT * increase.ms + 1) {
      this.increase = { ms, samples: 1, at: now };
      return;
    }
    // Samples that are close together may all have waited for the same pause.
    if (now - increase.at < CONFIRM_MS) return;
    increase.at = now;
    increase.samples++;
    if (increase.samples < CONFIRMING_SAMPLES) return;
    this.usualMs = Math.min(ms, increase.ms);
    this.increase = undefined;
  }
}

/** By how much a round trip must exceed this one to be clearly slower, ms. */
export function marginOf(roundTripMs: number): number {
  return roundTripMs / 4 + 1;
}

export function isSlower(ms: number, thanMs: number): boolean {
  return ms > thanMs + marginOf(thanMs);
}
