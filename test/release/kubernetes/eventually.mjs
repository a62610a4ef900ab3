import { setTimeout as delay } from 'node:timers/promises';

/** Repeats a check until it does not throw. After the timeout, throws its last error. */
export async function eventually(check, timeoutMs = 90_000) {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() > deadline) throw error;
    }
    await delay(500);
  }
}
