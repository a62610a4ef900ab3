import type { Log } from '../../shared/index.js';

/** As on Nest's NATS transport. */
const DEFAULT_MS = 10_000;

/** How long Docker waits by default before it kills a process, ms. */
const SHORTEST_STOP_MS = 10_000;

/** The time that the announcement and the hand-over of jobs get before a kill, ms. */
const KILL_LEAD_MS = 2_000;

/** Divides `gracePeriodMs` among the steps of a shutdown. Several steps have a whole period each. */
export class GracePeriod {
  readonly totalMs: number;
  /** How long waiting work may still start, and a stream may last. The other half is for running handlers. */
  readonly halfMs: number;
  /** Like `halfMs`, for events and one-way messages. They cannot return to their sender, so by default they have no limit. */
  readonly eventBacklogMs: number | undefined;
  /** How long after its signal the platform is about to kill the process. */
  readonly killNearMs: number;

  constructor(gracePeriodMs: number | undefined) {
    this.totalMs = gracePeriodMs ?? DEFAULT_MS;
    this.halfMs = this.totalMs / 2;
    this.eventBacklogMs = gracePeriodMs === undefined ? undefined : this.halfMs;
    this.killNearMs = Math.max(this.totalMs, SHORTEST_STOP_MS) - KILL_LEAD_MS;
  }

  /** Logs the work that has outlasted the period, if there is any. */
  warnOfRunning(count: number, what: string, logger: Log): void {
    if (count === 0) return;
    logger.warn(
      'GWYH_SHUTDOWN_HANDLERS_RUNNING',
      `${count} ${what} are still running after ${this.totalMs} ms. Closing anyway; raise "gracePeriodMs" to wait longer.`,
    );
  }
}
