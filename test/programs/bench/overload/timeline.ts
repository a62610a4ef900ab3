import { NORMAL, TIMEOUT_MS } from './workload.js';

/** Times count from the start of the peak. */
export interface Request {
  /** When it should have been sent, so that a stalled gateway cannot hide its delay. */
  readonly dueMs: number;
  /** `Infinity` until it is answered. */
  latencyMs: number;
}

/** Counts the second half of the peak only, because every transport answers in time until its backlog has grown. */
export function answersPerSecond(requests: readonly Request[], peakMs: number): number {
  const answers = requests.filter(({ dueMs, latencyMs }) => {
    const answeredMs = dueMs + latencyMs;
    return latencyMs <= TIMEOUT_MS && answeredMs >= peakMs / 2 && answeredMs < peakMs;
  });
  return (1_000 * answers.length) / (peakMs / 2);
}

/** Whether latency is normal for the requests that were due from this time on. */
export function isNormalFrom(requests: readonly Request[], fromMs: number): boolean {
  for (let second = 0; second < NORMAL.seconds; second++) {
    const due = requests.filter(({ dueMs }) => Math.floor((dueMs - fromMs) / 1_000) === second);
    const quick = due.filter(({ latencyMs }) => latencyMs <= NORMAL.ms);
    if (due.length === 0 || quick.length < NORMAL.share * due.length) return false;
  }
  return true;
}
