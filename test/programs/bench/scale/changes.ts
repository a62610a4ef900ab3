import { LargeCluster } from './large-cluster.js';
import type { Changes } from './result.js';
import { cpuMs } from './simulation.js';

/** Measures what the members of a cluster, and their changes, cost one instance. Needs `--expose-gc`. */
export async function measureChanges(size: number, seed: number): Promise<Changes> {
  const emptyBytes = heapBytes();
  const cluster = await LargeCluster.form(size, seed);
  await cluster.write();
  await cluster.pass(240_000);
  const heapMb = (heapBytes() - emptyBytes) / cluster.instances.length / 1e6;

  const measureIdle = async (): Promise<number> => {
    const { cost, seconds } = await cluster.measure(cpuMs, () => cluster.pass(240_000));
    return cost / seconds;
  };
  const idleMs = await measureIdle();
  const measureEach = async (times: number, change: () => Promise<void>): Promise<number> => {
    const { cost, seconds } = await cluster.measure(cpuMs, async () => {
      for (let i = 0; i < times; i++) await change();
    });
    return (cost - idleMs * seconds) / times;
  };
  const crash = async (count: number, afterMs: number): Promise<void> => {
    await cluster.crash(count);
    await cluster.pass(afterMs);
  };
  const joinMs = await measureEach(50, () => cluster.join());
  const leaveMs = await measureEach(50, () => cluster.leave());
  await crash(1, 30_000);
  const missingMs = await measureIdle();
  const crashMs = await measureEach(20, () => crash(1, 1_000));
  const tenthMs = await measureEach(1, () => crash(Math.round(size / 10), 30_000));
  return { heapMb, idleMs, missingMs, joinMs, leaveMs, crashMs, tenthMs };
}

function heapBytes(): number {
  gc!();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}
