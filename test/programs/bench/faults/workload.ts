/** What the gateway asks of the replicas, on every transport. */
export const PATTERN = 'bench.job';
export const REQUESTS_PER_SECOND = 100;
export const REPLICAS = 3;

/** What a healthy handler awaits, as it would a database. */
export const WORK_MS = 50;

/** The gateway's RxJS `timeout()`, unless a row sets its own. */
export const TIMEOUT_MS = 2_000;

export interface Job {
  /** Absent during the warm-up, which is not counted. */
  readonly id?: number;
}

export interface JobResult extends Job {
  readonly replica: string;
}
