import type { DatagramNetwork } from '../network/datagram-network.js';

const TICK_MS = 500;

/** A gap of this length in which the process did not run is a freeze, ms. */
const IDLE_GAP_MS = 2_000;

/**
 * So is a gap of this length in which the process computed, ms, since the others then declare the node down. Shorter
 * ones do not count, or a slow synchronous loader would flush the cache with each load.
 */
const BUSY_GAP_MS = 5_000;

type Clock = Pick<DatagramNetwork, 'now' | 'wallClock' | 'schedule'>;

/**
 * Notices that the process was frozen, before any timer has run again. It reads the wall clock, because the monotonic
 * one stops while a machine is suspended.
 */
export class FreezeDetector {
  private freezes = 0;
  private awakeAt: number;
  private cpuMs = usedCpuMs();
  private cancel: (() => void) | undefined;

  constructor(private readonly clock: Clock) {
    this.awakeAt = clock.wallClock();
    this.tick();
  }

  get count(): number {
    if (this.cancel !== undefined && this.clock.wallClock() - this.awakeAt >= IDLE_GAP_MS) this.measure();
    return this.freezes;
  }

  stop(): void {
    this.cancel?.();
    this.cancel = undefined;
  }

  private readonly tick = (): void => {
    this.measure();
    this.cancel = this.clock.schedule(this.clock.now() + TICK_MS, this.tick);
  };

  private measure(): void {
    const now = this.clock.wallClock();
    const cpuMs = usedCpuMs();
    const gapMs = now - this.awakeAt;
    if (gapMs >= BUSY_GAP_MS || gapMs - (cpuMs - this.cpuMs) >= IDLE_GAP_MS) this.freezes++;
    this.awakeAt = now;
    this.cpuMs = cpuMs;
  }
}

function usedCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}
