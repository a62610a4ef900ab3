export interface Clock {
  now(): number;
  schedule(at: number, callback: () => void): () => void;
}

interface CoalescerOptions<T> {
  /** How long the first value waits for others, ms. Default: 0. */
  readonly collectMs?: number;
  /** Min time between two calls of `emit`, ms. */
  readonly intervalMs: number;
  merge(pending: T | undefined, next: T): T;
  emit(merged: T): void;
}

/** Passes merged values on at most once per interval. Unlike a `LogThrottle`, it delays what it holds back. */
export class Coalescer<T> {
  private pending: T | undefined;
  private emittedAt = -Infinity;
  private cancel: (() => void) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly options: CoalescerOptions<T>,
  ) {}

  add(value: T): void {
    const { collectMs = 0, intervalMs, merge } = this.options;
    this.pending = merge(this.pending, value);
    if (this.cancel !== undefined) return;
    const now = this.clock.now();
    const at = Math.max(now + collectMs, this.emittedAt + intervalMs);
    if (at > now) this.cancel = this.clock.schedule(at, this.reportPending);
    else this.reportPending();
  }

  /** Emits what is pending now. */
  readonly reportPending = (): void => {
    const { pending } = this;
    if (pending === undefined) return;
    this.cancel?.();
    this.cancel = undefined;
    this.pending = undefined;
    this.emittedAt = this.clock.now();
    this.options.emit(pending);
  };

  /** Reports what is pending, and ends the interval. */
  reset(): void {
    this.reportPending();
    this.emittedAt = -Infinity;
  }
}
