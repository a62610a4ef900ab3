import type { VirtualNetwork } from '../../../../lib/testing/index.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';

/** A scenario that takes longer than this waits for something that never happens. */
const LIMIT_MS = 3_600_000;

let current: VirtualNetwork | undefined;

/**
 * Puts the process's timers on the virtual clock, because grace periods and throttled warnings would otherwise depend
 * on the speed of the machine. Call it before loading the library, which keeps references to the timers.
 */
export function useVirtualTimers(): void {
  performance.now = () => current?.now() ?? 0;
  Object.assign(globalThis, {
    setTimeout(callback: () => void, ms = 0) {
      const cancel = current!.schedule(current!.now() + ms, () => callback());
      const timer = { cancel, ref: (): object => timer, unref: (): object => timer };
      return timer;
    },
    clearTimeout: (timer?: { cancel(): void }) => timer?.cancel(),
  });
}

/** Like `network.until()`, but never waits for the event loop, which is much faster. */
export async function runInVirtualTime<T>(network: VirtualNetwork, scenario: () => Promise<T>): Promise<T> {
  current = network;
  // The cache draws the reads that it verifies with Math.random(), and every build must draw the same ones.
  const random = new SeededRandom(1);
  Math.random = () => random.unit();
  let isSettled = false;
  const settle = (): void => void (isSettled = true);
  const result = scenario();
  result.then(settle, settle);
  await Promise.resolve();
  while (network.now() < LIMIT_MS) {
    // A tick that a promise callback queues runs after all other promise callbacks.
    await new Promise(resolve => process.nextTick(resolve));
    if (isSettled) return result;
    let steps = 0;
    network.advanceUntil(() => steps++ > 0, LIMIT_MS);
  }
  throw new Error('The scenario did not end within an hour of virtual time. An emit, a join or a close hangs.');
}
