import type { DatagramNetwork } from '../../runtime/index.js';
import { udpNetwork } from '../../runtime/internal.js';

/** A clock stands still if it has not moved in so many checks, this many real ms apart. */
const STILL_CHECKS = 5;
const CHECK_MS = 10;

/**
 * Like `clock.schedule()`, for a wait that the application awaits. Also calls back if a virtual clock stands still,
 * because a test may await without running its network.
 */
export function scheduleWaitLimit(
  clock: Pick<DatagramNetwork, 'now' | 'schedule'>,
  at: number,
  callback: () => void,
): () => void {
  if (clock === udpNetwork) return clock.schedule(at, callback);
  const cancelTimer = clock.schedule(at, end);
  let cancelCheck = checkLater(1);

  function checkLater(count: number): () => void {
    const before = clock.now();
    return udpNetwork.schedule(udpNetwork.now() + CHECK_MS, () => {
      if (clock.now() !== before) cancelCheck = checkLater(1);
      else if (count < STILL_CHECKS) cancelCheck = checkLater(count + 1);
      else end();
    });
  }

  function cancel(): void {
    cancelTimer();
    cancelCheck();
  }

  function end(): void {
    cancel();
    callback();
  }

  return cancel;
}
