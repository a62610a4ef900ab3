/**
 * Processing delay at which the node counts as overloaded, ms. Lower values react to short bursts; higher ones let
 * heartbeats queue behind data before senders slow down.
 */
export const OVERLOAD_MS = 25;

/** Min fraction of the receive window left by one cut. Deeper cuts leave senders idle. */
export const WINDOW_CUT = 0.5;

/** Min fraction of the receive window, so that data still flows after a long handler. */
export const MIN_WINDOW_RATIO = 1 / 16;

/** Doubling time of the window after an overload, ms. Faster recovery causes the next overload. */
export const WINDOW_DOUBLING_MS = 500;

/** After a stall, a node counts as behind for twice its length, within these limits, ms. */
const MIN_RECOVERY_MS = 500;
const MAX_RECOVERY_MS = 3_000;

/** Shrinks the receive window in an overload, so that data waits at the senders instead of ahead of heartbeats. */
export class Overload {
  /** How often the window was cut. */
  cuts = 0;
  private ratio = 1;
  private overloadedAt = -Infinity;
  private cutAt = -Infinity;
  private behindUntil = -Infinity;

  /** @param onBehind called whenever the node falls behind. */
  constructor(private readonly onBehind?: () => void) {}

  /** Records the processing delay of an input. */
  waited(ms: number, now: number): void {
    if (ms < OVERLOAD_MS) return;
    this.onBehind?.();
    // The window recovered only until the delay began.
    this.ratio = Math.max(this.ratio, this.windowRatio(now - ms));
    this.overloadedAt = now;
    // The previous cut has no effect until the data sent before it is processed.
    if (now - this.cutAt < ms) return;
    this.cutAt = now;
    this.cuts++;
    this.ratio = Math.max(MIN_WINDOW_RATIO, this.ratio * Math.max(WINDOW_CUT, OVERLOAD_MS / ms));
  }

  /** Records a timer's lateness. It leaves the window alone, because less input would not shorten a stall. */
  woke(lateMs: number, now: number): void {
    if (lateMs < OVERLOAD_MS) return;
    this.onBehind?.();
    // The longer the stall, the more input has piled up.
    const recoveryMs = Math.min(Math.max(MIN_RECOVERY_MS, 2 * lateMs), MAX_RECOVERY_MS);
    this.behindUntil = Math.max(this.behindUntil, now + recoveryMs);
  }

  /** Whether the node is still recovering from an overload or a stall. */
  isBehind(now: number): boolean {
    return now < this.behindUntil || (this.ratio < 1 && this.windowRatio(now) < 1);
  }

  metrics(now: number): Record<string, number> {
    return { overloads: this.cuts, receiveWindowShare: this.windowRatio(now) };
  }

  /** Fraction of the receive window to advertise, 0 to 1. */
  windowRatio(now: number): number {
    return Math.min(1, this.ratio * 2 ** (Math.max(0, now - this.overloadedAt) / WINDOW_DOUBLING_MS));
  }
}
