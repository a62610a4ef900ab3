import type { GwyhNode } from '../index.js';

const INTERVAL_MS = 10_000;

/** Logs at most one error per interval, because clients can cause them. */
export class ErrorLog {
  private loggedAt = -Infinity;

  constructor(private readonly node: GwyhNode) {}

  add(message: string): void {
    const now = this.node.clock.now();
    if (now < this.loggedAt + INTERVAL_MS) return;
    this.loggedAt = now;
    this.node.logger.error(`${message} (Further errors of this adapter are not logged for ${INTERVAL_MS / 1_000} s.)`);
  }
}
