import type { DatagramNetwork } from '../../../../lib/runtime/network/datagram-network.js';
import type { VirtualNetwork } from '../../../../lib/testing/index.js';
import type { Cpu } from './cpu.js';

/** The socket's buffer drops further ones. */
const MAX_UNREAD = 4_000;

/** As in libuv. */
const DATAGRAMS_PER_TURN = 32;

type Callback = () => void;

/** The event loop of a process that has to wait for the CPU. Like Node's, it runs timers, then reads, then immediates. */
export class EventLoop {
  /** The network as this process sees it. */
  readonly network: DatagramNetwork;
  private readonly timers = new Set<Callback>();
  private readonly reads: Callback[] = [];
  private readonly immediates: Callback[] = [];
  private readonly reactions: Callback[] = [];
  /** What the process has done to its socket ahead of the network's clock, oldest first. */
  private readonly output: Callback[] = [];
  private isAwake = false;
  private computesUntil = -Infinity;

  constructor(
    private readonly virtual: VirtualNetwork,
    private readonly cpu: Cpu,
    private readonly host: number,
  ) {
    this.network = {
      now: () => this.now,
      wallClock: () => virtual.wallClock() + (this.now - virtual.now()),
      resolve: name => virtual.resolve(name),
      random: virtual.random,
      bind: this.bind,
      schedule: this.schedule,
      endOfTurn: callback => this.enqueue(this.immediates, callback),
    };
  }

  /** Runs application code in the next turn, like the handler of an HTTP request. */
  run(callback: Callback): void {
    this.enqueue(this.reads, callback);
  }

  /** For a network's `afterReactions`: runs the callback as soon as the current one has returned. */
  readonly afterCallback = (callback: Callback): void => {
    if (this.reactions.push(callback) === 1) this.virtual.endOfTurn(() => this.runReactions());
  };

  /**
   * Blocks the process for this many ms of CPU time, like a handler that computes. Its own clock advances at once. Its
   * timers, reads, immediates and further sends wait until the network's clock has caught up.
   */
  compute(ms: number): void {
    this.computesUntil = this.now + ms;
    this.cpu.charge(this.host, ms);
  }

  private get now(): number {
    return Math.max(this.virtual.now(), this.computesUntil);
  }

  private get isComputing(): boolean {
    return this.computesUntil > this.virtual.now();
  }

  private get isOutputDelayed(): boolean {
    return this.isComputing || this.output.length > 0;
  }

  private delayOutput(action: Callback): void {
    this.output.push(action);
    this.virtual.schedule(this.now, () => this.output.shift()!());
  }

  private readonly bind: DatagramNetwork['bind'] = async (local, onDatagram) => {
    const { costs } = this.cpu;
    const socket = await this.virtual.bind(local, (from, datagram) => {
      if (this.reads.length >= MAX_UNREAD) return;
      this.enqueue(this.reads, () => {
        this.cpu.charge(this.host, costs.receive + costs.receivedByte * datagram.length);
        onDatagram(from, datagram);
      });
    });
    return {
      ...socket,
      send: (to, datagram) => {
        this.cpu.charge(this.host, costs.send);
        if (!this.isOutputDelayed) return socket.send(to, datagram);
        // The node may reuse the memory of a datagram that it has sent.
        const copy = Uint8Array.from(datagram);
        this.delayOutput(() => socket.send(to, copy));
      },
      close: () =>
        this.isOutputDelayed ? new Promise(resolve => this.delayOutput(() => resolve(socket.close()))) : socket.close(),
    };
  };

  private readonly schedule: DatagramNetwork['schedule'] = (at, callback) => {
    // The set needs a function of its own for each timer.
    const timer = (): void => callback();
    const cancel = this.virtual.schedule(at, () => {
      this.timers.add(timer);
      this.wake();
    });
    return () => {
      cancel();
      this.timers.delete(timer);
    };
  };

  private enqueue(queue: Callback[], callback: Callback): void {
    queue.push(callback);
    this.wake();
  }

  private wake(): void {
    if (this.isAwake) return;
    this.isAwake = true;
    this.cpu.requestTurn(this.host, () => this.beginTurn());
  }

  private beginTurn(): void {
    this.cpu.charge(this.host, this.cpu.costs.turn + this.cpu.costs.timer * this.timers.size);
    this.runEach(this.takeInput(), () =>
      this.virtual.endOfTurn(() => this.runEach(this.takeImmediates(), () => this.endTurn())),
    );
  }

  private *takeInput(): Iterator<Callback> {
    // A timer that becomes due while another computes waits for the next turn.
    for (const timer of Array.from(this.timers)) if (this.timers.delete(timer)) yield timer;
    yield* this.reads.splice(0, this.cpu.readsPerTurn ?? DATAGRAMS_PER_TURN);
  }

  private *takeImmediates(): Iterator<Callback> {
    yield* this.immediates.splice(0);
  }

  /** Pauses whenever the process computes. */
  private runEach(callbacks: Iterator<Callback>, onDone: Callback): void {
    while (!this.isComputing) {
      const next = callbacks.next();
      if (next.done) return onDone();
      next.value();
      this.runReactions();
    }
    this.virtual.schedule(this.computesUntil, () => this.runEach(callbacks, onDone));
  }

  private runReactions(): void {
    while (this.reactions.length > 0) this.reactions.shift()!();
  }

  private endTurn(): void {
    this.isAwake = false;
    if (this.timers.size + this.reads.length + this.immediates.length > 0) this.wake();
  }
}
