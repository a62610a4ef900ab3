import { type DatagramNetwork, GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

/** Start and end of each time in which a process does not run, ms. */
export type Stalls = readonly (readonly [from: number, until: number])[];

/** Runs and stalls take turns. Their lengths are exponentially distributed around the given means. */
export function randomStalls(seed: number, runMs: number, stallMs: number, until = 20_000): Stalls {
  let state = seed * 7_919;
  function about(meanMs: number): number {
    state = (state * 48_271) % 2_147_483_647;
    return -meanMs * Math.log(state / 2_147_483_647);
  }
  const stalls: [number, number][] = [];
  for (let at = about(runMs); at < until; at += about(runMs)) {
    const from = at;
    at += about(stallMs);
    stalls.push([from, at]);
  }
  return stalls;
}

/** The first time from `at` on at which the process runs. */
function runsAt(stalls: Stalls, at: number): number {
  return stalls.find(([from, until]) => from <= at && at < until)?.[1] ?? at;
}

/** The network as a stalling process sees it: timers and datagrams wait until it runs again. */
function withStalls(network: VirtualNetwork, stalls: Stalls): DatagramNetwork {
  return {
    now: () => network.now(),
    wallClock: () => network.wallClock(),
    random: network.random,
    resolve: host => network.resolve(host),
    endOfTurn: callback => network.endOfTurn(callback),
    schedule: (at, callback) => network.schedule(runsAt(stalls, Math.max(at, network.now())), callback),
    bind: (local, onDatagram) =>
      network.bind(local, (from, datagram) => {
        const at = runsAt(stalls, network.now());
        if (at === network.now()) onDatagram(from, datagram);
        else network.schedule(at, () => onDatagram(from, datagram));
      }),
  };
}

interface PairOptions {
  readonly seed: number;
  readonly latencyMs: number;
  readonly emitterStalls?: Stalls;
  readonly listenerStalls?: Stalls;
  /** The emitter's uplink. Default: unlimited. */
  readonly bottleneck?: { readonly bytesPerMs: number; readonly bufferMs: number };
}

/** An emitter and a listener whose processes stall. */
export class StallingPair {
  readonly network: VirtualNetwork;
  readonly emitter: GwyhNode;
  readonly listener: GwyhNode;
  emitted = 0;
  /** For each event, its delay and the part that the path and the listener's stalls explain. */
  readonly delaysMs: number[] = [];
  readonly unavoidableMs: number[] = [];
  /** The link's rate at each emit, bytes per second. */
  readonly rates: number[] = [];
  /** The datagrams that reached the bottleneck. */
  readonly offered: { at: number; isDropped: boolean }[] = [];
  private bottleneckFreeAt = 0;

  constructor(private readonly options: PairOptions) {
    const { seed, latencyMs, emitterStalls = [], listenerStalls = [] } = options;
    this.network = new VirtualNetwork({
      seed,
      paths: {
        arrival: (from, _to, bytes, now) => latencyMs + this.departure(from, bytes, now),
        received: (_host, _bytes, now) => now,
      },
    });
    this.emitter = this.startNode('10.0.0.1:6969', emitterStalls);
    this.listener = this.startNode('10.0.0.2:6969', listenerStalls);
    this.listener.onBroadcast(payload => {
      const sentAt = Buffer.from(payload).readDoubleLE();
      this.delaysMs.push(this.network.now() - sentAt);
      this.unavoidableMs.push(runsAt(listenerStalls, sentAt + latencyMs) - sentAt);
    });
  }

  /** Schedules events. Those that fall into a stall are emitted when it ends. */
  emit(bytes: number, intervalMs: number, from: number, until: number): void {
    const { network, emitter } = this;
    for (let at = from; at < until; at += intervalMs) {
      network.schedule(runsAt(this.options.emitterStalls ?? [], at), () => {
        const payload = Buffer.alloc(bytes);
        payload.writeDoubleLE(network.now());
        this.emitted++;
        void emitter.broadcast(payload);
        const rate = emitter.links()[0]?.bytesPerSecond;
        if (rate !== undefined) this.rates.push(rate);
      });
    }
  }

  async runUntil(at: number): Promise<void> {
    while (this.network.now() < at) {
      this.network.advance(50);
      await this.network.run(0);
    }
  }

  /** How often the rate was lower than at the emit before. */
  get rateCuts(): number {
    return this.rates.filter((rate, i) => i > 0 && rate < this.rates[i - 1]).length;
  }

  private startNode(bind: string, stalls: Stalls): GwyhNode {
    const node = new GwyhNode({
      network: withStalls(this.network, stalls),
      logger: { log() {}, warn() {}, error() {} },
      keys: [`hex:${'a1234567'.repeat(8)}`],
      bind,
      peers: ['10.0.0.1:6969'],
    });
    void node.start();
    return node;
  }

  private departure(from: number, bytes: number, now: number): number {
    const { bottleneck } = this.options;
    if (bottleneck === undefined || from !== this.network.numberOf({ address: '10.0.0.1', port: 6_969 })) return now;
    const startsAt = Math.max(now, this.bottleneckFreeAt);
    const isDropped = startsAt - now > bottleneck.bufferMs;
    this.offered.push({ at: now, isDropped });
    if (isDropped) return Infinity;
    this.bottleneckFreeAt = startsAt + bytes / bottleneck.bytesPerMs;
    return this.bottleneckFreeAt;
  }
}
