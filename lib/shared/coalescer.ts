export interface Clock {
  now(): number;
  schedule(at: number, callback: () => void): () => void;
}

interface CoalescerOptions<T> {
  /** How long the first value waits for others, ms. With 0, it waits for the next timer. Default: it does not wait. */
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
    const { collectMs, intervalMs, merge } = this.options;
    this.pending = merge(this.pending, value);
    if (this.cancel !== undefined) return;
    const now = this.clock.now();
    const at = Math.max(now + (collectMs ?? 0), this.emittedAt + intervalMs);
    if (at > now || collectMs !== undefined) this.cancel = this.clock.schedule(at, this.reportPending);
    else this.reportPending();
  }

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

/** A `merge` for items that are counted by key. It keeps the first item of each key, for at most `maxKeys` keys. */
export function mergeCounts<Item extends { count: number }>(
  pending: Map<string, Item> | undefined,
  next: Map<string, Item>,
  maxKeys = Infinity,
): Map<string, Item> {
  if (pending === undefined) return next;
  for (const [key, item] of next) {
    const first = pending.get(key);
    if (first !== undefined) first.count += item.count;
    else if (pending.size < maxKeys) pending.set(key, item);
  }
  return pending;
}
