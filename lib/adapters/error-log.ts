import type { GwyhNode } from '../index.js';
import { logOf } from '../runtime/internal.js';
import { LogThrottle, type WarningCode } from '../shared/index.js';

const INTERVAL_MS = 10_000;

/** In characters. An error may quote a whole payload. */
const MAX_LENGTH = 4_000;

/** Logs at most one error per code and interval, because clients can cause them. */
export class ErrorLog {
  private readonly throttle = new LogThrottle({ now: () => this.node.clock.now() }, INTERVAL_MS);

  constructor(
    private readonly node: GwyhNode,
    private readonly level: 'log' | 'warn' | 'error' = 'error',
    private readonly subject = 'errors of this kind',
  ) {}

  add(code: WarningCode, message: string, thrown?: unknown): void {
    if (!this.throttle.admit(code)) return;
    const text = message.length > MAX_LENGTH ? `${message.slice(0, MAX_LENGTH)}...` : message;
    const line = `${text} (Further ${this.subject} are not logged for ${INTERVAL_MS / 1_000} s.)`;
    if (this.level === 'log') logOf(this.node).log(line);
    else logOf(this.node)[this.level](code, line, thrown);
  }
}
