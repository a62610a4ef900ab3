import { MIN_STALL_MS } from '../../../engine/index.js';

/**
 * Min fraction of the elapsed time that counts as work. A handler that blocks in synchronous I/O uses no CPU, but still
 * delays heartbeats. A higher value mistakes a wait for the CPU for work.
 */
export const MIN_WORK_RATIO = 1 / 10;

/** Measures how long the process has worked, without its waits for the CPU. Less input would not shorten those. */
export class WorkTimer {
  /** Infinity while stopped. */
  startedAt = Infinity;
  private cpuAtStart: number | undefined;

  /** @param cpuTime reads the CPU clock, ms; undefined where there is none. */
  constructor(private readonly cpuTime: () => number | undefined) {}

  get isRunning(): boolean {
    return this.startedAt < Infinity;
  }

  /** @param mayStall whether to read the CPU clock, which costs a system call. Otherwise all elapsed time counts. */
  start(now: number, mayStall: boolean): void {
    this.startedAt = now;
    this.cpuAtStart = mayStall ? this.cpuTime() : undefined;
  }

  stop(): void {
    this.startedAt = Infinity;
  }

  workMs(now: number): number {
    const elapsedMs = now - this.startedAt;
    // Nobody acts on a period that is too short for a stall, so it is not worth a system call.
    if (this.cpuAtStart === undefined || elapsedMs < MIN_STALL_MS) return elapsedMs;
    const cpuMs = this.cpuTime()! - this.cpuAtStart;
    return Math.min(elapsedMs, Math.max(cpuMs, MIN_WORK_RATIO * elapsedMs));
  }
}
