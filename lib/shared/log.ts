import { GwyhError } from './errors.js';
import { escapeControls } from './escape-controls.js';
import { LogThrottle } from './log-throttle.js';
import type { GwyhLogger } from './logger.js';
import { framesOf } from './stack.js';
import type { WarningCode } from './warning-codes.js';

/** How many subjects may draw a `warnOnce()` with one code. */
const MAX_SUBJECTS = 50;

/** These bound the size of a node's status. */
const MAX_SETUP_WARNINGS = 20;
const MAX_SETUP_WARNING_LENGTH = 1_000;

/** A cache's logger needs only `warn()`. */
type Target = Pick<GwyhLogger, 'warn'> & Partial<GwyhLogger>;

interface SetupWarning {
  readonly code: WarningCode;
  readonly message: string;
}

/** Writes to the application's logger: escapes control characters, appends warning codes, and omits muted warnings. */
export class Log {
  readonly #target: Target;
  readonly #muted: readonly string[];
  readonly #once = new Map<WarningCode, LogThrottle>();
  #setupWarnings: SetupWarning[] = [];

  constructor(target: Target, muted: readonly string[]) {
    this.#target = target;
    this.#muted = muted;
  }

  /** What `warnOfSetup()` has logged, here or in a log from `to()`. */
  get setupWarnings(): readonly SetupWarning[] {
    return this.#setupWarnings;
  }

  /** A log of the same node that writes to another logger. */
  to(target: Target): Log {
    const log = new Log(target, this.#muted);
    log.#setupWarnings = this.#setupWarnings;
    return log;
  }

  isMuted(code: WarningCode): boolean {
    return this.#muted.includes(code);
  }

  debug(message: string): void {
    this.#target.debug?.(escapeControls(message));
  }

  log(message: string): void {
    this.#target.log?.(escapeControls(message));
  }

  warn(code: WarningCode, message: string): void {
    if (!this.isMuted(code)) this.#target.warn(`${escapeControls(message)} [${code}]`);
  }

  /** @param thrown If it is an error, its stack frames follow the message. */
  error(code: WarningCode, message: string, thrown?: unknown): void {
    if (this.#target.error === undefined) this.warn(code, message);
    else if (!this.isMuted(code)) this.#target.error(`${escapeControls(message)}${framesOf(thrown)} [${code}]`);
  }

  /** Throws for a mistake that is certain at the start. Muting its code accepts the mistake. */
  refuse(code: WarningCode, message: string): void {
    if (this.isMuted(code)) return;
    throw new GwyhError(`${message} To start anyway, add this code to "mutedWarnings". [${code}]`);
  }

  /** Warns once for each subject, such as a class or the prefix of a key. */
  warnOnce(code: WarningCode, message: string, subject = ''): void {
    const throttle = this.#once.getOrInsertComputed(code, () => new LogThrottle(performance, Infinity, MAX_SUBJECTS));
    if (throttle.admit(subject)) this.warn(code, message);
  }

  /** Logs a mistake in the application's setup once, and keeps it for `doctor`. Other members can read the message. */
  warnOfSetup(code: WarningCode, message: string): void {
    if (this.isMuted(code)) return;
    const kept = this.#setupWarnings;
    const text = message.slice(0, MAX_SETUP_WARNING_LENGTH);
    const isKept = kept.some(each => each.code === code && each.message === text);
    if (!isKept && kept.length < MAX_SETUP_WARNINGS) kept.push({ code, message: text });
    this.warnOnce(code, message, message);
  }
}
