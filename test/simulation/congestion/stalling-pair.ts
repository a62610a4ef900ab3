import type { DatagramNetwork } from '../../../lib/runtime/index.js';
import type { VirtualNetwork } from '../../../lib/testing/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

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
export function withStalls(network: VirtualNetwork, stalls: Stalls): DatagramNetwork {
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

/** Returns a function that gives the time at which a datagram leaves the emitter's uplink. */
function uplinkOf(bottleneck: PairOptions['bottleneck'], offered: { at: number; isDropped: boolean }[]) {
  let freeAt = 0;
  return (bytes: number, now: number) => {
    if (bottleneck === undefined) return now;
    const startsAt = Math.max(now, freeAt);
    const isDropped = startsAt - now > bottleneck.bufferMs;
    offered.push({ at: now, isDropped });
    if (isDropped) return Infinity;
    freeAt = startsAt + bytes / bottleneck.bytesPerMs;
    return freeAt;
  };
}

/** An emitter and a listener whose processes stall. */
export function startStallingPair({
  seed,
  latencyMs,
  emitterStalls = [],
  listenerStalls = [],
  bottleneck,
}: PairOptions) {
  /** The datagrams that reached the bottleneck. */
  const offered = [];
  const departure = uplinkOf(bottleneck, offered);
  const arrival = (from, _to, bytes, now) =>
    latencyMs + (from === network.numberOf(cluster.instances[0].endpoint) ? departure(bytes, now) : now);
  const cluster = new NodeCluster(seed, { paths: { arrival, received: (_host, _bytes, now) => now } });
  const { network } = cluster;
  const [emitter, listener] = [emitterStalls, listenerStalls].map(stalls => {
    const node = cluster.create({ network: withStalls(network, stalls), peers: ['10.0.0.1:6969'] });
    void node.start();
    return node;
  });
  const pair = {
    listener,
    offered,
    emitted: 0,
    /** For each event, its delay and the part that the path and the listener's stalls explain. */
    delaysMs: [],
    unavoidableMs: [],
    /** The link's rate at each emit, bytes per second. */
    rates: [],
    /** How often the rate was lower than at the emit before. */
    get rateCuts() {
      return pair.rates.filter((rate, i) => i > 0 && rate < pair.rates[i - 1]).length;
    },
    /** Schedules events. Those that fall into a stall are emitted when it ends. */
    emit(bytes: number, intervalMs: number, from: number, until: number) {
      for (let at = from; at < until; at += intervalMs)
        network.schedule(runsAt(emitterStalls, at), () => emitOne(bytes));
    },
    runUntil: (at: number) => cluster.pass(at - network.now(), 50),
  };
  function emitOne(bytes: number) {
    const payload = Buffer.alloc(bytes);
    payload.writeDoubleLE(network.now());
    pair.emitted++;
    void emitter.broadcast(payload);
    const rate = emitter.links()[0]?.bytesPerSecond;
    if (rate !== undefined) pair.rates.push(rate);
  }
  listener.onBroadcast(payload => {
    const sentAt = Buffer.from(payload).readDoubleLE();
    pair.delaysMs.push(network.now() - sentAt);
    pair.unavoidableMs.push(runsAt(listenerStalls, sentAt + latencyMs) - sentAt);
  });
  return pair;
}
