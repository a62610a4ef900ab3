/** IPv4 and UDP. */
export const HEADER_BYTES = 28;

/** One direction of a slow link, with a drop-tail queue. */
export class Bottleneck {
  /** Includes headers, and the datagrams that were dropped. */
  offeredBytes = 0;
  /** The part of the capacity that other traffic leaves, from 0 to 1. */
  availableShare = 1;
  private busyUntil = 0;

  constructor(
    private readonly bytesPerSecond: number,
    private readonly bufferMs: number,
  ) {}

  /** Returns when a datagram has crossed the link, or `Infinity` if the queue is full. */
  cross(payloadBytes: number, now: number): number {
    const bytes = payloadBytes + HEADER_BYTES;
    this.offeredBytes += bytes;
    if (this.busyUntil > now + this.bufferMs) return Infinity;
    const transmissionMs = (1_000 * bytes) / (this.availableShare * this.bytesPerSecond);
    this.busyUntil = Math.max(now, this.busyUntil) + transmissionMs;
    return this.busyUntil;
  }
}
