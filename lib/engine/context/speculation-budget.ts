/** The most that a node sends speculatively at once, bytes. */
export const BUDGET_BYTES = 32_768;

/** Only urgent copies use the last bytes, so that searches for one member leave probes for the others. */
export const RESERVE_BYTES = 8_192;

/** Acknowledged data earns this share of its size. gRPC throttles hedged calls in the same way. */
const EARNED_SHARE = 0.1;

/** A quiet node earns this many bytes per ms, so that rare events are protected too. */
const TRICKLE_RATE = 2;

/** What a copy costs besides its data: its headers, and the ack that it draws. */
export const COPY_OVERHEAD_BYTES = 200;

/** An `urgent` copy may repair a loss. An `optional` one may only save time. */
export type Urgency = 'urgent' | 'optional';

/** Pays for what is sent without knowing that it is needed. See "The budget" in docs/internals/protocol/paths.md. */
export class SpeculationBudget {
  private bytes = BUDGET_BYTES;
  private updatedAt = -Infinity;

  earn(ackedBytes: number): void {
    this.bytes = Math.min(BUDGET_BYTES, this.bytes + EARNED_SHARE * ackedBytes);
  }

  /** A path is congested. Other paths may share its bottleneck, so only urgent copies remain. */
  drain(now: number): void {
    this.refill(now);
    this.bytes = Math.min(this.bytes, RESERVE_BYTES);
  }

  canPay(frameBytes: number, copies: number, urgency: Urgency, now: number): boolean {
    this.refill(now);
    return this.bytes - costOf(frameBytes, copies) >= (urgency === 'urgent' ? 0 : RESERVE_BYTES);
  }

  /** Returns whether the copies may be sent. */
  pay(frameBytes: number, copies: number, urgency: Urgency, now: number): boolean {
    if (!this.canPay(frameBytes, copies, urgency, now)) return false;
    this.bytes -= costOf(frameBytes, copies);
    return true;
  }

  private refill(now: number): void {
    if (now <= this.updatedAt) return;
    this.bytes = Math.min(BUDGET_BYTES, this.bytes + TRICKLE_RATE * (now - this.updatedAt));
    this.updatedAt = now;
  }
}

function costOf(frameBytes: number, copies: number): number {
  return copies * (frameBytes + COPY_OVERHEAD_BYTES);
}
