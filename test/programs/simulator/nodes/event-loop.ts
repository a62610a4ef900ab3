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
  private isAwake = false;

  constructor(
    private readonly virtual: VirtualNetwork,
    private readonly cpu: Cpu,
    private readonly host: number,
  ) {
    this.network = {
      now: () => virtual.now(),
      wallClock: () => virtual.wallClock(),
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
        socket.send(to, datagram);
      },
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
    for (const timer of this.timers) {
      this.timers.delete(timer);
      timer();
    }
    for (const read of this.reads.splice(0, this.cpu.readsPerTurn ?? DATAGRAMS_PER_TURN)) read();
    this.virtual.endOfTurn(() => this.endTurn());
  }

  private endTurn(): void {
    for (const immediate of this.immediates.splice(0)) immediate();
    this.isAwake = false;
    if (this.timers.size + this.reads.length + this.immediates.length > 0) this.wake();
  }
}
