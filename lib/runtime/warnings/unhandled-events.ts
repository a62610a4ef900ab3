import { describeValue } from '../base/errors.js';
import type { GwyhLogger } from '../logging/logger.js';

const MAX_LOGGED_PATTERNS = 100;

/** Counts the events that no member handles, and logs each pattern once. */
export class UnhandledEvents {
  count = 0;
  private readonly logged = new Set<string>();

  constructor(private readonly logger: GwyhLogger) {}

  /** @param isRequest tells whether a member serves the pattern as a request. */
  add(pattern: string, isRequest: () => boolean): void {
    this.count++;
    if (this.logged.size >= MAX_LOGGED_PATTERNS) return;
    const quoted = describeValue(pattern);
    if (this.logged.has(quoted)) return;
    this.logged.add(quoted);
    if (!isRequest()) {
      return this.logger.log(
        `No member handles the event ${quoted}. Check its spelling and zones, and that its service is running. Logged once per pattern.`,
      );
    }
    this.logger.warn(
      `The event ${quoted} reached nobody: its only handler is a @MessagePattern(), which emit() does not reach. ` +
        'Use send(), or declare the handler with @EventPattern(). Logged once per pattern.',
    );
  }
}
