import type { DatagramNetwork } from '../../../../../lib/runtime/network/datagram-network.js';
import type { Cluster } from '../../nodes/cluster.js';

/** As in libuv. */
const DATAGRAMS_PER_TURN = 32;
/** A pause in which promise callbacks run, ms. */
const REACTIONS_MS = 0.01;

type Callback = () => void;

/**
 * The event loop of a process that has enough CPU, but computes between its timers and its immediates. Like a real
 * socket, its socket lets a cache read the input before it serves a hit.
 */
export class BusyLoop {
  /** The network as this process sees it. */
  readonly network: DatagramNetwork;
  private readonly timers = new Set<Callback>();
  private readonly requests: Callback[] = [];
  private readonly immediates: Callback[] = [];
  private readonly unread: Callback[] = [];
  private isAwake = false;

  /** @param nextTurnMs how long the turn that begins now computes. */
  constructor(
    private readonly cluster: Cluster,
    private readonly nextTurnMs: () => number,
  ) {
    const { network } = cluster;
    this.network = {
      now: () => network.now(),
      wallClock: () => network.wallClock(),
      resolve: name => network.resolve(name),
      random: network.random,
      bind: this.bind,
      schedule: this.schedule,
      endOfTurn: callback => this.enqueue(this.immediates, callback),
      afterReactions: callback => network.endOfTurn(callback),
    };
  }

  /** Runs application code in the next turn, like the handler of an HTTP request. */
  serve<T>(handler: () => Promise<T>): Promise<T> {
    return new Promise(resolve => this.enqueue(this.requests, () => resolve(handler())));
  }

  private readonly bind: DatagramNetwork['bind'] = async (local, onDatagram) => {
    const socket = await this.cluster.network.bind(local, (from, datagram) =>
      this.enqueue(this.unread, () => onDatagram(from, datagram)),
    );
    return { ...socket, input: { isReadDue: false, peek: () => this.unread.length > 0, read: this.read } };
  };

  private readonly read = (): void => {
    for (const receive of this.unread.splice(0, DATAGRAMS_PER_TURN)) receive();
  };

  private readonly schedule: DatagramNetwork['schedule'] = (at, callback) => {
    // The set needs a function of its own for each timer.
    const timer = (): void => callback();
    const cancel = this.cluster.network.schedule(at, () => {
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
    this.cluster.network.schedule(this.cluster.now, () => void this.run());
  }

  private async run(): Promise<void> {
    let turnMs: number;
    do {
      turnMs = this.nextTurnMs();
      await this.turn(turnMs);
    } while (turnMs > 0 || this.timers.size + this.requests.length + this.immediates.length + this.unread.length > 0);
    this.isAwake = false;
  }

  private async turn(ms: number): Promise<void> {
    for (const timer of this.timers) {
      this.timers.delete(timer);
      timer();
    }
    for (const request of this.requests.splice(0)) request();
    await this.cluster.sleep(ms + REACTIONS_MS);
    for (const callback of [...this.immediates.splice(0), this.read]) {
      callback();
      await this.cluster.sleep(REACTIONS_MS);
    }
  }
}
