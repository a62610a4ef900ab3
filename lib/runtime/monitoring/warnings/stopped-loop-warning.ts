import type { Log } from '../../../shared/index.js';
import { udpNetwork } from '../../network/udp-network.js';

const TICK_MS = 1_000;

/** A shorter stop draws no warning, ms. After this long, the other members report the node as down. */
const STOPPED_MS = 5_000;

/** A thread that computes gets more than this share of a core, even under a CPU limit. */
const MAX_CPU_SHARE = 0.02;

/** A process that is paused while it awaits input counts as idle. `Atomics.wait()` does not. */
const activeMs = (): number => udpNetwork.now() - udpNetwork.idleTime!();

/** Warns once if a worker thread is blocked without computing, as in a pool that waits with `Atomics.wait()`. */
export class StoppedLoopWarning {
  private activeMs = 0;
  private cpuMs = 0;
  private cancel: (() => void) | undefined;

  constructor(private readonly logger: Log) {
    this.restart();
  }

  /** Also call before each message, because the pool may stop the thread again before any timer runs. */
  check(): void {
    const stoppedMs = activeMs() - this.activeMs;
    if (this.cancel === undefined || stoppedMs < STOPPED_MS) return;
    if (udpNetwork.cpuTime!() - this.cpuMs > stoppedMs * MAX_CPU_SHARE) return;
    this.stop();
    this.logger.warn(
      'GWYH_EVENT_LOOP_STOPPED',
      `The event loop of this worker thread was stopped for ${Math.round(stoppedMs / 1_000)} s. If a thread pool ` +
        'stops it between tasks, its events and invalidations wait for a later task. Let the pool wait in the event ' +
        "loop (Piscina: atomics: 'disabled'), or emit and invalidate in the main thread.",
    );
  }

  stop(): void {
    this.cancel?.();
    this.cancel = undefined;
  }

  private restart(): void {
    this.activeMs = activeMs();
    this.cpuMs = udpNetwork.cpuTime!();
    this.cancel = udpNetwork.schedule(udpNetwork.now() + TICK_MS, () => {
      this.check();
      if (this.cancel !== undefined) this.restart();
    });
  }
}
