import type { DatagramNetwork, DatagramSocket } from '../../network/datagram-network.js';
import { READS_PER_TURN } from './input-wait.js';
import { WorkTimer } from './work-timer.js';

/**
 * A busy event loop serves its sockets in any order. So after this much work, ms, the socket may hold a datagram that is
 * older than the request being served. A lower value costs more system calls or waits.
 */
export const UNCHECKED_WORK_MS = 1;

/** A reader stops waiting once further turns have done this much work, ms, so that a flood cannot starve it. */
export const MAX_CATCH_UP_MS = 10;

/** Opening the barrier costs about as much as so many checks, and spares a loop of reads all further ones. */
const CHECKS_PER_OPENING = 16;

interface ReadBarrierHost {
  /** The number of datagrams that have been read so far. */
  readonly arrivals: number;
  /** Whether datagrams have been read whose events are not dispatched yet. */
  readonly hasUnhandled: boolean;
  /** Dispatches them, within the budget of a turn. */
  drain(): void;
}

/** Lets a reader of a cache wait for the datagrams that have arrived, since one of them may be an invalidation. */
export class ReadBarrier {
  /** Whether whatever started the running code and its promise callbacks cannot have overtaken a datagram. */
  isOpen = false;
  private checks = 0;
  /** The host's count of datagrams at the last look at the socket. Before the first, there may be any number more. */
  private arrivalsAtLook = -Infinity;
  private caughtUp: Promise<void> | undefined;
  /** The event loop's total working time when the socket was last looked at, ms. */
  private checkedAtWorkMs = -Infinity;
  /** No look at the socket can be due before this time. */
  private nextCheckAt = -Infinity;
  /** Times the turns after the first. A throttled process has not handled any input while it waited for the CPU. */
  private readonly furtherTurns = new WorkTimer(() => this.network.cpuTime?.());

  constructor(
    private readonly network: Pick<DatagramNetwork, 'now' | 'cpuTime' | 'idleTime' | 'endOfTurn' | 'afterReactions'>,
    private readonly socket: Pick<DatagramSocket, 'input'>,
    private readonly host: ReadBarrierHost,
  ) {}

  /** Returns undefined if the reader need not wait. One wait is enough. `mustLook` overrides `UNCHECKED_WORK_MS`. */
  wait(mustLook = false): Promise<void> | undefined {
    if (this.isOpen) return undefined;
    if (mustLook) {
      this.nextCheckAt = -Infinity;
      this.checkedAtWorkMs = -Infinity;
    }
    if (this.caughtUp === undefined && this.mayHaveInput()) this.caughtUp = new Promise(this.awaitPoll);
    this.checks = (this.checks + 1) % CHECKS_PER_OPENING;
    if (this.caughtUp === undefined && this.checks === 0) this.open();
    return this.caughtUp;
  }

  /** Lets the running code and its promise callbacks read without waiting. */
  open(): void {
    if (this.isOpen) return;
    this.isOpen = true;
    this.network.afterReactions!(this.close);
  }

  private readonly close = (): void => {
    this.isOpen = false;
  };

  private mayHaveInput(): boolean {
    const { input } = this.socket;
    if (input?.isReadDue || this.host.hasUnhandled) return true;
    const now = this.network.now();
    if (now < this.nextCheckAt) return false;
    const workMs = this.workMs(now);
    const uncheckedMs = workMs - this.checkedAtWorkMs;
    if (uncheckedMs < UNCHECKED_WORK_MS) {
      this.nextCheckAt = now + UNCHECKED_WORK_MS - uncheckedMs;
      return false;
    }
    if (input === undefined || input.peek()) return true;
    // The barrier stays closed: most requests read only a few entries, and opening costs as much as the peek.
    this.recordCheck(now, workMs);
    return false;
  }

  /** On Windows, a connection's next request can run after the sockets were polled. Only the next turn polls again. */
  private readonly awaitPoll = (resolve: () => void): void => {
    const needsNextTurn = this.socket.input === undefined && process.platform === 'win32';
    if (needsNextTurn) this.network.endOfTurn(() => this.startCatchUp(resolve));
    else this.startCatchUp(resolve);
  };

  private readonly startCatchUp = (resolve: () => void): void => {
    this.network.endOfTurn(() => this.catchUp(resolve));
  };

  private catchUp(resolve: () => void): void {
    const { network, host, furtherTurns } = this;
    this.socket.input?.read();
    if (host.hasUnhandled) host.drain();
    const hasMore = host.arrivals - this.arrivalsAtLook >= READS_PER_TURN || host.hasUnhandled;
    this.arrivalsAtLook = host.arrivals;
    const now = network.now();
    if (hasMore && !furtherTurns.isRunning) furtherTurns.start(now, true);
    if (hasMore && furtherTurns.workMs(now) < MAX_CATCH_UP_MS) return this.startCatchUp(resolve);
    furtherTurns.stop();
    this.caughtUp = undefined;
    this.recordCheck(now, this.workMs(now));
    this.open();
    resolve();
  }

  private recordCheck(now: number, workMs: number): void {
    this.checkedAtWorkMs = workMs;
    this.nextCheckAt = now + UNCHECKED_WORK_MS;
    this.arrivalsAtLook = this.host.arrivals;
  }

  private workMs(now: number): number {
    return now - (this.network.idleTime?.() ?? 0);
  }
}
