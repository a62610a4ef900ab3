import type { GwyhNode } from '../index.js';

const INTERVAL_MS = 10_000;

/** In characters. An error may quote a whole payload. */
const MAX_LENGTH = 4_000;

/** Logs at most one error per interval, because clients can cause them. */
export class ErrorLog {
  private loggedAt = -Infinity;

  constructor(
    private readonly node: GwyhNode,
    private readonly level: 'log' | 'warn' | 'error' = 'error',
    private readonly subject = 'errors of this adapter',
  ) {}

  add(message: string): void {
    const now = this.node.clock.now();
    if (now < this.loggedAt + INTERVAL_MS) return;
    this.loggedAt = now;
    const text = message.length > MAX_LENGTH ? `${message.slice(0, MAX_LENGTH)}...` : message;
    this.node.logger[this.level](`${text} (Further ${this.subject} are not logged for ${INTERVAL_MS / 1_000} s.)`);
  }
}
