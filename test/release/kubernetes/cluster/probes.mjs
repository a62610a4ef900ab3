import { setTimeout as delay } from 'node:timers/promises';
import { httpGet } from '../http-get.mjs';

/** Yields a probe's first verdict, and then each change. */
export async function* verdicts(url, { periodSeconds, timeoutSeconds, failureThreshold }, signal) {
  let failures = 0;
  let verdict;
  while (!signal.aborted) {
    const { ok } = await httpGet(url, timeoutSeconds * 1000);
    failures = ok ? 0 : failures + 1;
    const isDecided = ok || failures >= failureThreshold;
    if (isDecided && ok !== verdict) {
      verdict = ok;
      yield verdict;
    }
    await delay(periodSeconds * 1000);
  }
}
