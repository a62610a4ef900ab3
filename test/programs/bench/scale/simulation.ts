import { setImmediate } from 'node:timers/promises';
import type { DatagramNetwork, GwyhNodeOptions } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { type Instance, startInstance } from './instance.js';

/** Returns a total that rises with the work done, such as CPU time. */
export type Meter = () => number;

export function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

/** An instance in virtual time, which adds up what its own callbacks cost. */
export class Simulated {
  cost = 0;
  meter: Meter | undefined;
  readonly address: string;
  readonly instance: Instance;

  constructor({ network, warnings }: Simulation, options: GwyhNodeOptions) {
    const view: DatagramNetwork = {
      random: network.random,
      now: () => network.now(),
      wallClock: () => network.wallClock(),
      resolve: name => network.resolve(name),
      endOfTurn: callback => network.endOfTurn(() => this.run(callback)),
      schedule: (at, callback) => network.schedule(at, () => this.run(callback)),
      bind: (local, receive) => network.bind(local, (from, datagram) => this.run(() => receive(from, datagram))),
    };
    this.address = network.newAddress();
    this.instance = startInstance({ network: view, bind: `${this.address}:6969`, ...options }, warnings);
  }

  /** The private parts of the running node. */
  get parts() {
    return this.instance.node['core'].reveal();
  }

  run(callback: () => void): void {
    const { meter } = this;
    if (meter === undefined) return callback();
    const before = meter();
    callback();
    this.cost += meter() - before;
  }

  /** Runs code that calls the engine, as the node would. */
  command(callback: () => void): void {
    this.run(() => {
      callback();
      this.parts.pump.drainAfterCommand();
    });
  }
}

export class Simulation {
  readonly network: VirtualNetwork;
  readonly warnings: Record<string, number> = {};

  constructor(seed: number) {
    this.network = new VirtualNetwork({ seed, conditions: { latencyMs: 0.3 } });
  }

  start(options: GwyhNodeOptions = {}): Simulated {
    return new Simulated(this, { peers: ['10.0.0.1:6969'], ...options });
  }

  /** Runs promise callbacks after each event, as `network.run()` does, but without a turn of the event loop. */
  async pass(ms: number): Promise<void> {
    const { network } = this;
    const end = network.now() + ms;
    for (await setImmediate(); network.deadline() <= end; await nextTick()) network.step();
    network.advance(Math.max(0, end - network.now()));
  }

  async until(condition: () => boolean, what: string): Promise<void> {
    for (const end = this.network.now() + 60_000; !condition(); await this.pass(100))
      if (this.network.now() > end) throw new Error(`Timed out waiting for ${what}`);
  }
}

function nextTick(): Promise<void> {
  return new Promise(resolve => process.nextTick(resolve));
}
