import { TICK_MS } from './ticks.js';

/** Requests wait for the events before them this long, and only so many of them. */
const MAX_TICKS = 500 / TICK_MS;
const MAX_REQUESTS = 1_024;

/** The requests of one caller that wait for its earlier events. */
export class HeldRequests {
  private readonly requests: (() => void)[] = [];
  /** How long the caller's events have been outstanding. */
  private ticks = 0;

  /** Once the wait has expired, requests pass until the events have arrived. */
  get hasExpired(): boolean {
    return this.ticks >= MAX_TICKS;
  }

  add(serve: () => void): void {
    this.requests.push(serve);
    if (this.requests.length >= MAX_REQUESTS) this.ticks = MAX_TICKS;
  }

  serveAll(): void {
    while (this.requests.length > 0) this.requests.shift()!();
  }

  tick(): void {
    this.ticks++;
  }

  resetWait(): void {
    this.ticks = 0;
  }
}
