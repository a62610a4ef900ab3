/** Smoothing gain of the lag. Low, so that one origin's slow path does not dominate. */
const SMOOTHING = 1 / 16;

/** How far a link's segments and IHAVEs lag behind the first arrival. A feed that always lags is redundant. */
export class Timeliness {
  samples = 0;
  /** Smoothed, ms behind the first; 0 before the first sample. */
  behindMs = 0;

  /** @param behindMs lag of this link's copy or IHAVE, ms; 0 if it was first. */
  sample(behindMs: number): void {
    this.samples++;
    // A plain mean at first: one early sample must not outweigh the next ones.
    const gain = Math.max(SMOOTHING, 1 / this.samples);
    this.behindMs += gain * (behindMs - this.behindMs);
  }

  reset(): void {
    this.samples = 0;
    this.behindMs = 0;
  }
}
