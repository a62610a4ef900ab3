/** A path that loses the stream again within so many frames gets a strike. */
const FEW_FRAMES = 24;

/** So many strikes in a row start a probation. The first failover is never a strike. */
const STRIKES = 2;

/** A probation ends after so many answered probes in a row. At 30 % loss, one try in 300 succeeds. */
const CLEAN_PROBES = 8;

/** Keeps a stream on its relay while a lossy direct path would win it back with every other probe (flap damping). */
export class Probation {
  private strikes = 0;
  private cleanProbes = 0;
  /** The first frame that a relay has carried since the stream left the direct path. */
  private firstRelayedNumber = Infinity;

  get isActive(): boolean {
    return this.strikes >= STRIKES && this.cleanProbes < CLEAN_PROBES;
  }

  /** @param frames how many the direct path has carried since it won the stream back. Infinity if it never had to. */
  recordFailover(frames: number): void {
    this.strikes = frames <= FEW_FRAMES ? this.strikes + 1 : 0;
    this.cleanProbes = 0;
    this.firstRelayedNumber = Infinity;
  }

  recordAnsweredProbe(): void {
    this.cleanProbes++;
  }

  recordLostProbe(): void {
    this.cleanProbes = 0;
  }

  /** Ends the probation if the relay loses frames too. `lostNumber` is the frame that this one retransmits, or 0. */
  recordRelayed(number: number, lostNumber: number): void {
    this.firstRelayedNumber = Math.min(this.firstRelayedNumber, number);
    if (lostNumber >= this.firstRelayedNumber) this.reset();
  }

  reset(): void {
    this.strikes = 0;
  }
}
