/**
 * A smoothed round trip and its mean deviation, as in RFC 6298. Heartbeats, receiver reports and unicast acks each keep
 * one, because their samples include different waits: none, the path's queue, and the ack delay.
 */
export class RoundTripEstimator {
  /** Undefined before the first sample. */
  smoothedMs: number | undefined;
  deviationMs = 0;

  add(ms: number): void {
    const before = this.smoothedMs ?? ms;
    this.deviationMs += (Math.abs(ms - before) - this.deviationMs) / 4;
    this.smoothedMs = before + (ms - before) / 8;
  }

  limit(maxMs: number): void {
    this.smoothedMs &&= Math.min(this.smoothedMs, maxMs);
    this.deviationMs = Math.min(this.deviationMs, maxMs);
  }
}
