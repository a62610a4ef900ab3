/** The part of Nest's `LoggerService` that the runtime uses, so that any logger with these methods fits. */
export interface GwyhLogger {
  /** Normal events, such as the bound address. */
  log(message: string): void;
  /** Problems that the node can work around or that may pass. */
  warn(message: string): void;
  /** Failures, such as an exception in a listener. */
  error(message: string): void;
  /** Details, such as events that have no handler. Default: not logged. */
  debug?(message: string): void;
}

/** Writes every level to stderr, because stdout belongs to the application. */
export const consoleLogger: GwyhLogger = {
  log: message => console.error(`[gwyh] ${message}`),
  warn: message => console.warn(`[gwyh] ${message}`),
  error: message => console.error(`[gwyh] ${message}`),
};
