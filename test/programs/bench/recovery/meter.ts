import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { setImmediate } from 'node:timers/promises';
import type { Client, Instance, Stage } from './stage.js';

/** Turns that take less CPU than this many ms are not checked for garbage collection. */
const SHORT_MS = 1;

export interface Cost {
  readonly calls: number;
  /** The CPU time of all instances, which run in this process, with garbage collection. */
  readonly totalMs: number;
  /** The CPU time of the slowest call, timer or received datagram, without garbage collection. */
  readonly slowestMs: number;
  /** What all instances sent. */
  readonly bytes: number;
}

export type Costs = Record<string, Cost>;

/** Measures operations on a stage. One without a name only prepares the next. */
export class Meter {
  constructor(
    readonly stage: Stage,
    private readonly costs: Costs,
  ) {}

  /** Makes 10 calls per virtual millisecond, and then runs the network until they are done and have arrived. */
  async measure(
    name: string | undefined,
    calls: number,
    call: (i: number) => unknown,
    isDone = () => true,
    arrivalMs = 500,
  ): Promise<void> {
    const { network } = this.stage;
    const bytesBefore = this.stage.bytesSent;
    const turns = new Turns();
    const run = (condition: () => boolean, ms: number): Promise<boolean> =>
      network.runUntil(() => {
        turns.endTurn();
        return condition();
      }, ms);
    for (let i = 0; i < calls; i++) {
      call(i);
      turns.endTurn();
      if (i % 10 === 9) await run(() => false, 1);
    }
    if (!(await run(isDone, 10_000))) throw new Error(`"${name}" did not finish within 10 s.`);
    await run(() => false, arrivalMs);
    const times = await turns.finish();
    if (name !== undefined) this.costs[name] = { calls, ...times, bytes: this.stage.bytesSent - bytesBefore };
  }

  /** The same for one call that returns a promise. */
  measureAnswer(name: string, call: () => Promise<unknown>): Promise<void> {
    let isDone = false;
    return this.measure(
      name,
      1,
      () => call().then(() => (isDone = true)),
      () => isDone,
    );
  }

  connect(name: string | undefined, clients: Client[], to: Instance): Promise<void> {
    return this.measure(
      name,
      clients.length,
      i => clients[i]!.connect(to),
      () => clients.at(-1)!.isConnected,
    );
  }

  disconnect(name: string | undefined, clients: Client[]): Promise<void> {
    return this.measure(name, clients.length, i => clients[i]!.close());
  }

  async recover(name: string, clients: Client[], to: Instance): Promise<void> {
    await this.connect(name, clients, to);
    const failed = clients.filter(({ isRecovered }) => !isRecovered).length;
    if (failed > 0) throw new Error(`"${name}": ${failed} of ${clients.length} clients did not recover.`);
  }
}

/** Times consecutive turns of the event loop. */
class Turns {
  private readonly collections: PerformanceEntry[] = [];
  private readonly observer = new PerformanceObserver(list => this.collections.push(...list.getEntries()));
  private readonly long: { from: number; to: number; cpuMs: number }[] = [];
  private readonly firstCpuMs = cpuMs();
  private lastCpuMs = this.firstCpuMs;
  private lastAt = performance.now();

  constructor() {
    this.observer.observe({ type: 'gc' });
  }

  endTurn(): void {
    const [usedMs, now] = [cpuMs(), performance.now()];
    if (usedMs - this.lastCpuMs > SHORT_MS)
      this.long.push({ from: this.lastAt, to: now, cpuMs: usedMs - this.lastCpuMs });
    this.lastCpuMs = usedMs;
    this.lastAt = now;
  }

  async finish(): Promise<{ totalMs: number; slowestMs: number }> {
    await setImmediate();
    this.collections.push(...this.observer.takeRecords());
    this.observer.disconnect();
    let slowestMs = 0;
    for (const turn of this.long) {
      const inside = this.collections.filter(({ startTime }) => startTime >= turn.from && startTime < turn.to);
      // Collections are timed by the wall clock, which also runs while other processes have the core.
      const share = inside.reduce((sum, { duration }) => sum + duration, 0) / (turn.to - turn.from);
      slowestMs = Math.max(slowestMs, turn.cpuMs * (1 - share));
    }
    return { totalMs: this.lastCpuMs - this.firstCpuMs, slowestMs };
  }
}

/** Of the main thread, where Node.js can tell. The other threads stall nothing. */
function cpuMs(): number {
  // On Linux, this also updates the thread's count, which otherwise moves once per scheduler tick.
  const whole = process.cpuUsage();
  const { user, system } = (process as { threadCpuUsage?(): NodeJS.CpuUsage }).threadCpuUsage?.() ?? whole;
  return (user + system) / 1_000;
}
