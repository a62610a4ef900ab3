import { setTimeout } from 'node:timers/promises';

/**
 * Microseconds of the machine's monotonic clock, the same in all processes. An offset to `performance.now()` would be shorter,
 * but the time between the two first calls would be in it, and differ from process to process.
 */
export function nowUs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1e6 + nanoseconds / 1_000;
}

/** Resolves when {@link nowUs} has reached this time; at once if it has already. */
export async function pauseUntil(atUs: number): Promise<void> {
  for (let now = nowUs(); now < atUs; now = nowUs()) await setTimeout(Math.ceil((atUs - now) / 1_000));
}
