import type { VirtualNetwork } from '../../../../lib/testing/index.js';
import type { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { exponential } from './random.js';

/** Decides when the process of each host runs. */
export interface Cpu {
  /** Calls `turn` when the process next runs. A process has at most one turn waiting. */
  requestTurn(host: number, turn: () => void): void;
  /** Accounts for work of this many ms, which the process has to finish before its next turn. */
  charge(host: number, ms: number): void;
}

/** About what Linux gives a process while others wait. */
const TIME_SLICE_MS = 3;

interface Task {
  owedMs: number;
  turn?: () => void;
}

/** One core that runs all processes, round robin. */
export class SharedCpu implements Cpu {
  private readonly tasks: Task[] = [];
  /** The first one is running. */
  private readonly runQueue: Task[] = [];

  constructor(private readonly network: VirtualNetwork) {}

  requestTurn(host: number, turn: () => void): void {
    this.wake(host).turn = turn;
  }

  charge(host: number, ms: number): void {
    this.wake(host).owedMs += ms;
  }

  private wake(host: number): Task {
    this.tasks[host] ??= { owedMs: 0 };
    const task = this.tasks[host];
    if (this.runQueue.length === 0) this.network.schedule(this.network.now(), () => this.runFirst());
    if (!this.runQueue.includes(task)) this.runQueue.push(task);
    return task;
  }

  private runFirst(): void {
    const task = this.runQueue[0]!;
    const { turn } = task;
    if (task.owedMs === 0 && turn !== undefined) {
      task.turn = undefined;
      turn();
    }
    // The turn's cost is known only after its promise callbacks have run.
    this.network.endOfTurn(() => this.spendSlice(task));
  }

  private spendSlice(task: Task): void {
    const ms = Math.min(task.owedMs, TIME_SLICE_MS);
    task.owedMs -= ms;
    this.network.schedule(this.network.now() + ms, () => {
      this.runQueue.shift();
      if (task.owedMs > 0 || task.turn !== undefined) this.runQueue.push(task);
      if (this.runQueue.length > 0) this.runFirst();
    });
  }
}

const MEAN_RUN_MS = 10;
const MEAN_PAUSE_MS = 90;

interface Period {
  readonly random: SeededRandom;
  runsFrom: number;
  runsUntil: number;
}

/** Pods that are short of CPU: each one runs for about 10 ms, and then waits for about 90. */
export class ThrottledCpu implements Cpu {
  private readonly periods: Period[] = [];

  constructor(
    private readonly network: VirtualNetwork,
    private readonly random: SeededRandom,
  ) {}

  requestTurn(host: number, turn: () => void): void {
    // With a random source for each host, the pauses are the same whatever the nodes send.
    this.periods[host] ??= { random: this.random.fork(), runsFrom: 0, runsUntil: 0 };
    const period = this.periods[host];
    while (period.runsUntil <= this.network.now()) {
      period.runsFrom = period.runsUntil + exponential(period.random, MEAN_PAUSE_MS);
      period.runsUntil = period.runsFrom + exponential(period.random, MEAN_RUN_MS);
    }
    this.network.schedule(period.runsFrom, turn);
  }

  /** The pauses do not depend on the work. */
  charge(): void {}
}
