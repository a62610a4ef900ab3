import { pause } from '../processes.js';
import { percentile } from '../statistics.js';

export interface LoadResult {
  readonly total: number;
  readonly failed: number;
  /** Of the successful requests; 0 if there are none. */
  readonly p99Ms: number;
  /** Failures by the name of their error. */
  readonly errors: Record<string, number>;
}

/** Sends requests at a fixed rate from its creation on, whether or not earlier ones have been answered. */
export class OpenLoop {
  private readonly latencies: number[] = [];
  private readonly errors: Record<string, number> = {};
  private readonly requests: Promise<void>[] = [];
  private readonly sending: Promise<void>;
  private total = Infinity;

  constructor(
    perSecond: number,
    private readonly send: (id: number) => Promise<unknown>,
  ) {
    this.sending = this.sendEvery(1_000 / perSecond);
  }

  /** Stops when `total` requests have been sent, and waits for their outcomes. */
  async finish(total: number): Promise<LoadResult> {
    this.total = total;
    await this.sending;
    await Promise.all(this.requests);
    const { requests, latencies, errors } = this;
    return {
      total: requests.length,
      failed: requests.length - latencies.length,
      p99Ms: percentile(latencies, 0.99),
      errors,
    };
  }

  private async sendEvery(intervalMs: number): Promise<void> {
    const startedAt = performance.now();
    for (let id = 0; id < this.total; id++) {
      const dueAt = startedAt + id * intervalMs;
      while (performance.now() < dueAt) await pause(dueAt - performance.now());
      this.requests.push(this.measureRequest(id, dueAt));
    }
  }

  /** Latency counts from when the request was due, so that a stalled sender cannot hide its delay. */
  private async measureRequest(id: number, dueAt: number): Promise<void> {
    try {
      await this.send(id);
      this.latencies.push(performance.now() - dueAt);
    } catch (error) {
      const name = error instanceof Error ? error.name : JSON.stringify(error);
      this.errors[name] = (this.errors[name] ?? 0) + 1;
    }
  }
}
