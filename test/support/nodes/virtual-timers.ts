import { onTestFinished, vi } from 'vitest';

/** Grace periods follow the global timers, so these run on the virtual clock. */
export function useVirtualTimers(network) {
  vi.stubGlobal('setTimeout', (run, ms = 0) => {
    const timer = { cancel: network.schedule(network.now() + ms, () => run()), unref: () => timer };
    return timer;
  });
  vi.stubGlobal('clearTimeout', timer => timer?.cancel?.());
  onTestFinished(() => vi.unstubAllGlobals());
}
