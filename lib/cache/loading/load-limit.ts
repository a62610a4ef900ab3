import type { Load } from './load.js';
import type { Read } from '../entries/read.js';

/** With one, a read that follows a write would wait for the invalid load before it. */
const MAX_RUNNING = 3;

/** The running loads may hang, so another starts after this many ms. It doubles with each further load. */
const FIRST_WAIT_MS = 1_000;

/** The rest of a reader's `loadTimeoutMs` is left to its load. So at most eight further loads start before one times out. */
const MAX_SHARE_OF_TIMEOUT = 1 / 8;

/** The loads of one key. */
interface Running {
  /** Oldest first. */
  loads: Load[];
  waiting: { readonly promise: Promise<void>; readonly end: () => void } | undefined;
}

/** Keeps frequent invalidations of a key from starting ever more loads, which would slow the source further. */
export class LoadLimit {
  private readonly byId = new Map<string, Running>();

  constructor(
    private readonly maxKeys: number,
    private readonly maxLoadMs: number,
  ) {}

  /** Counts a load until it has ended or timed out. */
  add(load: Load, outcome: Promise<unknown>): void {
    const id = load.read.loadId;
    const running = this.byId.get(id) ?? { loads: [], waiting: undefined };
    running.loads = [...running.loads.filter(({ startedAt }) => load.startedAt - startedAt < this.maxLoadMs), load];
    // Loads that never end must not fill the table for good.
    if (this.byId.size >= this.maxKeys) this.byId.clear();
    this.byId.set(id, running);
    // The reads that wait can join this load.
    running.waiting?.end();
    void outcome.then(() => this.remove(load, running));
  }

  allows(read: Read): boolean {
    return this.waitMs(read) <= 0;
  }

  /** Resolves when the next load may start. Returns undefined if it may now. */
  wait(read: Read): Promise<void> | undefined {
    const waitMs = this.waitMs(read);
    if (waitMs <= 0) return undefined;
    const running = this.byId.get(read.loadId)!;
    if (running.waiting !== undefined) return running.waiting.promise;
    const { promise, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      clearTimeout(timer);
      running.waiting = undefined;
      resolve();
    };
    const timer = setTimeout(end, waitMs);
    running.waiting = { promise, end };
    return promise;
  }

  private waitMs(read: Read): number {
    const loads = this.byId.get(read.loadId)?.loads ?? [];
    if (loads.length < MAX_RUNNING) return 0;
    const maxPauseMs = Math.min(this.maxLoadMs, read.settings.loadTimeoutMs * MAX_SHARE_OF_TIMEOUT);
    const pauseMs = Math.min(FIRST_WAIT_MS * 2 ** (loads.length - MAX_RUNNING), maxPauseMs);
    return loads.at(-1)!.startedAt + pauseMs - performance.now();
  }

  private remove(load: Load, running: Running): void {
    // If an older load is still running after a newer one has ended, it may hang, and must not delay every later read.
    running.loads = running.loads.filter(each => each !== load && each.startedAt > load.startedAt - FIRST_WAIT_MS);
    if (running.loads.length === 0 && this.byId.get(load.read.loadId) === running) this.byId.delete(load.read.loadId);
    running.waiting?.end();
  }
}
