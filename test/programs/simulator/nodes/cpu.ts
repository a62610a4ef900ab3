import type { VirtualNetwork } from '../../../../lib/testing/index.js';
import type { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { exponential } from './random.js';

/** CPU time, ms. */
interface Costs {
  readonly turn: number;
  readonly timer: number;
  readonly send: number;
  readonly receive: number;
  readonly receivedByte: number;
}

/** About those of a real process that handles a few events a second. */
const REAL_COSTS: Costs = { turn: 0, timer: 0.05, send: 0.1, receive: 0.2, receivedByte: 0.001 };

/** So that a rate which is cheap to simulate keeps a core half busy. */
const RAISED_COSTS: Costs = { turn: 0.5, timer: 0, send: 0.2, receive: 0.2, receivedByte: 0 };

const NO_COSTS: Costs = { turn: 0, timer: 0, send: 0, receive: 0, receivedByte: 0 };

/** Decides when the process of each host runs. */
export interface Cpu {
  readonly costs: Costs;
  /** How many datagrams a process reads before its timers run again. Default: 32, as in libuv. */
  readonly readsPerTurn?: number;
  /** Calls `turn` when the process next runs. A process has at most one turn waiting. */
  requestTurn(host: number, turn: () => void): void;
  /** Accounts for work of this many ms, which the process has to finish before its next turn. */
  charge(host: number, ms: number): void;
}

/** A core for each process, on which only what it passes to `EventLoop.compute()` takes time. */
export class DedicatedCpu implements Cpu {
  readonly costs = NO_COSTS;

  constructor(private readonly network: VirtualNetwork) {}

  requestTurn(_host: number, turn: () => void): void {
    this.network.schedule(this.network.now(), turn);
  }

  /** The event loop itself waits for the end of its work. */
  charge(): void {}
}

/** About what Linux gives a process while others wait. */
const TIME_SLICE_MS = 3;

interface Task {
  owedMs: number;
  turn?: () => void;
}

/** One core that runs all processes, round robin. */
export class SharedCpu implements Cpu {
  readonly costs = RAISED_COSTS;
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
  readonly costs = RAISED_COSTS;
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

const QUOTA_PERIOD_MS = 100;

interface Account {
  creditMs: number;
  refillAt: number;
}

/** Pods with a CPU limit. One that has used up its quota waits for the next period, and first pays off its debt. */
export class QuotaCpu implements Cpu {
  readonly costs = REAL_COSTS;
  private readonly accounts: Account[] = [];

  /** @param quotaOf a host's present CPU time in each 100 ms. */
  constructor(
    private readonly network: VirtualNetwork,
    private readonly random: SeededRandom,
    private readonly quotaOf: (host: number) => number,
    readonly readsPerTurn?: number,
  ) {}

  requestTurn(host: number, turn: () => void): void {
    const { creditMs, refillAt } = this.accountOf(host);
    if (creditMs > 0) this.network.schedule(this.network.now(), turn);
    else this.network.schedule(refillAt, () => this.requestTurn(host, turn));
  }

  charge(host: number, ms: number): void {
    this.accountOf(host).creditMs -= ms;
  }

  private accountOf(host: number): Account {
    const now = this.network.now();
    this.accounts[host] ??= { creditMs: 0, refillAt: now - QUOTA_PERIOD_MS * this.random.unit() };
    const account = this.accounts[host];
    for (; account.refillAt <= now; account.refillAt += QUOTA_PERIOD_MS)
      account.creditMs = Math.min(0, account.creditMs) + this.quotaOf(host);
    return account;
  }
}
