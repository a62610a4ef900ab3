import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** What a switch queues for a port before it drops, ms. */
const BUFFER_MS = 50;

/** The warnings besides the one that every awaited loop gets, which says for which listener it waits. */
export const problemsOf = (...hosts) =>
  hosts.flatMap(({ warnings }) => warnings).filter(line => !line.startsWith('Backpressure delays'));

/** Broadcasts to these zones, or on the channel of this name. */
export const gossip = (node, payload: Uint8Array, to?: string[] | string) =>
  typeof to === 'string' ? node.channel(to).broadcast(payload) : node.broadcast(payload, { zones: to });

/** An emitter with a fast link, and listeners whose links have the given rates in Mbit/s. `zones` begins with the emitter's. */
export async function startListeners(mbits: number[], { seed = 1, latencyMs = 0.25, options = {}, zones = [] } = {}) {
  const rates = [1_000, ...mbits];
  const freeAt = rates.map(() => 0);
  const paths = {
    arrival(_from, to, bytes, now) {
      const start = Math.max(now, freeAt[to]);
      if (start - now > BUFFER_MS || rates[to] === 0) return Infinity;
      freeAt[to] = start + (8 * bytes) / (1_000 * rates[to]);
      return freeAt[to] + latencyMs;
    },
    received: (_host, _bytes, now) => now,
  };
  const cluster = new NodeCluster(seed, { paths });
  const { network } = cluster;
  for (const index of rates.keys()) {
    network.numberOf({ address: `10.0.0.${index + 1}`, port: 6969 });
    const host = cluster.createInstance({ peers: ['10.0.0.1:6969'], zone: zones[index], ...options });
    const { node } = host;
    Object.assign(host, { received: 0, longestMs: 0 });
    host.stop = node.onBroadcast(payload => {
      host.received++;
      host.longestMs = Math.max(host.longestMs, network.now() - Buffer.from(payload.subarray(0, 8)).readDoubleLE());
    });
    await node.start();
  }
  await network.run(10_000);
  const [emitter, ...listeners] = cluster.instances;
  alwaysGossip(emitter.node);

  const pass = (ms: number, stepMs = 2) => cluster.pass(ms, stepMs);

  /** The longest time that the promise of a broadcast took, ms. */
  const promises = { longestMs: 0 };

  async function emit(payload: Buffer, zones?: string[]) {
    const since = network.now();
    payload.writeDoubleLE(since);
    await gossip(emitter.node, payload, zones);
    promises.longestMs = Math.max(promises.longestMs, network.now() - since);
  }

  /** Awaits one broadcast after another for this long. Resolves with their number. */
  async function emitFor(ms: number, bytes: number, zonesOf = _index => undefined) {
    const end = network.now() + ms;
    const payload = Buffer.alloc(bytes);
    const loop = { sent: 0, isDone: false };
    void (async () => {
      for (; network.now() < end; loop.sent++) await emit(payload, zonesOf(loop.sent));
      loop.isDone = true;
    })();
    while (!loop.isDone) await pass(2);
    return loop.sent;
  }

  /** Broadcasts 200 kB a second without awaiting anything. Resolves with the number of broadcasts. */
  async function streamFor(ms: number) {
    for (let sent = 0; sent < ms / 5; sent += 4) {
      for (let i = 0; i < 4; i++) void emit(Buffer.alloc(1_000));
      await pass(20, 20);
    }
    return ms / 5;
  }

  return { network, emitter, listeners, rates, promises, pass, emit, emitFor, streamFor };
}
