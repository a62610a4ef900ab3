import 'reflect-metadata';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** One-way delays in ms, and zones, by the members' numbers. */
export const LAYOUTS = {
  lan: { delayOf: () => 0.5 },
  metro: { delayOf: () => 10 },
  regions: { delayOf: (a, b) => (a % 3 === b % 3 ? 0.5 : 75), zoneOf: i => `region-${i % 3}` },
  'regions without zones': { delayOf: (a, b) => (a % 3 === b % 3 ? 0.5 : 75) },
};

export const quantile = (values, q) => values.toSorted((a, b) => a - b)[Math.ceil(q * values.length) - 1];
export const between = (x, y, fault) => (a, b, bytes) =>
  (a === x && b === y) || (a === y && b === x) ? fault(a, bytes) : undefined;

/** Whole nodes, of which the first `listeners` handle events. `fault` may replace the delay of any datagram. */
export async function startMesh(seed, size, layout, listeners = size) {
  const { delayOf, zoneOf } = LAYOUTS[layout];
  const arrival = (a, b, bytes, now) => now + (mesh.fault(a, b, bytes) ?? delayOf(a, b));
  const cluster = new NodeCluster(seed, { paths: { arrival, received: (host, _, now) => mesh.readAt(host, now) } });
  const { network } = cluster;
  const mesh = {
    network,
    delayOf,
    members: [],
    deliveries: [],
    fault: (_a, _b, _bytes) => undefined,
    readAt: (_host, now) => now,
    emit: (from, bytes = 0) =>
      void mesh.members[from].client.emit('event', { from, at: network.now(), text: 'x'.repeat(bytes) }),
    async pass(ms) {
      await network.run(0);
      for (; ms > 0; ms -= 1_000) {
        network.advance(Math.min(ms, 1_000));
        await network.run(0);
      }
    },
    async stream(from, count, gapMs, bytes = 0) {
      for (let i = 0; i < count; i++) {
        mesh.emit(from, bytes);
        await mesh.pass(gapMs);
      }
    },
    takeDelays: (to = undefined) =>
      mesh.deliveries.splice(0).flatMap(each => (each.to === (to ?? each.to) ? each.ms : [])),
    /** How much a metric grows on each member. */
    async growth(name, during) {
      const read = () => mesh.members.map(({ node }) => node.metrics()[name]);
      const before = read();
      await during();
      return read().map((value, i) => value - before[i]);
    },
    total: async (name, during) => (await mesh.growth(name, during)).reduce((a, b) => a + b),
    chance(probability) {
      const bytes = Buffer.alloc(4);
      network.random(bytes);
      return bytes.readUInt32BE() < probability * 2 ** 32;
    },
  };
  for (let to = 0; to < size; to++) {
    const logs = [];
    const log = line => void logs.push(line);
    const logger = { log, warn: log, error: log };
    const options = { logger, zone: zoneOf?.(to), service: `service-${to}`, peers: ['10.0.0.1:6969'] };
    const { node, endpoint } = cluster.createInstance({ ...options, deliverToSelf: false });
    network.numberOf(endpoint);
    const server = new GwyhServer(node, { logger });
    const handle = ({ from, at }, context) =>
      void mesh.deliveries.push({ from, to, ms: network.now() - at, hops: context.getHops() });
    server.addHandler(to < listeners ? 'event' : 'other', handle, true);
    server.listen(() => undefined);
    mesh.members.push({ node, logs, client: new GwyhClientProxy(node, { logger }) });
    await mesh.pass(20);
  }
  await mesh.pass(12_000);
  return mesh;
}

/** Gives each member a cache. The result invalidates a key on member 0, and resolves with the others' delays. */
export async function addCaches({ members, network, pass }) {
  const [own, ...others] = members.map(({ node }) => new GwyhCache(node));
  await pass(1_000);
  return async () => {
    for (const cache of others) await cache.wrap('key', () => 1);
    void own.invalidate('key');
    await network.run(0);
    const at = network.now();
    const delays = others.map(() => Infinity);
    network.advanceUntil(() => {
      for (const [i, cache] of others.entries())
        if (!cache.has('key')) delays[i] = Math.min(delays[i], network.now() - at);
      return !delays.includes(Infinity);
    }, 5_000);
    return delays;
  };
}

/** Each direction of each path loses this share: independently, in runs of three on average, or in outages of 50 ms. */
export function lossOf({ chance, network }, share, kind) {
  const paths = new Map();
  return (a, b) => {
    const last = paths.get(1_000 * a + b);
    const slot = Math.floor(network.now() / 50);
    let isLost = chance(kind !== 'runs' ? share : last?.isLost ? 2 / 3 : share / 3 / (1 - share));
    if (kind === 'outages' && last?.slot === slot) isLost = last.isLost;
    paths.set(1_000 * a + b, { isLost, slot });
    return isLost ? Infinity : undefined;
  };
}

export async function delaysUnderLoss(seed, share, kind, { size = 6, gapMs = 1_000, count = 200 } = {}) {
  const mesh = await startMesh(seed, size, 'lan', 6);
  const invalidate = await addCaches({ ...mesh, members: mesh.members.slice(0, 6) });
  mesh.fault = lossOf(mesh, share, kind);
  await mesh.stream(0, count, gapMs);
  const invalidations = [];
  for (let i = 0; i < count; i++) {
    invalidations.push(...(await invalidate()));
    await mesh.pass(gapMs / 5);
  }
  return { events: mesh.takeDelays(), invalidations };
}

/** After each idle time, the last twelve members emit one event for the first eight. */
export async function delaysAfterIdling(seed, size, layout, idleSeconds) {
  const mesh = await startMesh(seed, size, layout, 8);
  const rounds = [];
  for (const seconds of idleSeconds) {
    await mesh.pass(1_000 * seconds);
    for (let from = Math.max(0, size - 12); from < size; from++) await mesh.stream(from, 1, 50);
    await mesh.pass(1_000);
    rounds.push(mesh.deliveries.splice(0).map(({ from, to, ms }) => ({ ms, bestMs: mesh.delayOf(from, to) })));
  }
  return rounds;
}

export const FAULTS = {
  cut: () => Infinity,
  'cut one way': (_mesh, from) => (from === 0 ? undefined : Infinity),
  slow: mesh => 100 + 2 * mesh.delayOf(0, 1),
  lossy: mesh => (mesh.chance(0.3) ? Infinity : undefined),
};

/** The route from the last member to member 0 goes bad, before its first event or between two. */
export async function delaysOnBadRoute(seed, size, layout, fault, gapMs, isInUse) {
  const mesh = await startMesh(seed, size, layout, 2);
  const from = size - 1;
  if (isInUse) await mesh.stream(from, 5_000 / gapMs, gapMs);
  await mesh.pass(mesh.delayOf(0, from));
  mesh.takeDelays();
  mesh.fault = between(0, from, sender => FAULTS[fault](mesh, sender));
  if (!isInUse) await mesh.pass(20_000);
  await mesh.stream(from, 5_000 / gapMs, gapMs);
  const early = mesh.takeDelays(0);
  const received = await mesh.growth('bytesReceived', () => mesh.stream(from, 200, gapMs, 900));
  await mesh.pass(1_000);
  const bestMs = mesh.delayOf(from, fault === 'lossy' ? 0 : 3) + (fault === 'lossy' ? 0 : mesh.delayOf(3, 0));
  return { early, late: mesh.takeDelays(0), bestMs, received };
}

/** The listener is behind a NAT that closes a flow after 20 s without a datagram. */
export async function delaysBehindNat(seed, layout) {
  const mesh = await startMesh(seed, 30, layout, 1);
  const emitAll = async () => {
    for (let from = 10; from < 30; from++) await mesh.stream(from, 1, 10);
    await mesh.pass(30_000);
  };
  const usedAt = new Map();
  mesh.fault = (a, b) => {
    if (a !== 0 && b !== 0) return undefined;
    if (b === 0 && mesh.network.now() - usedAt.get(a) > 20_000) return Infinity;
    return void usedAt.set(a + b, mesh.network.now());
  };
  for (let i = 0; i < 4; i++) await emitAll();
  return mesh.takeDelays();
}

/** The datagrams of the whole cluster per event, beyond those of an equal idle time. */
export async function datagramsPerEvent(seed, layout, gapMs) {
  const mesh = await startMesh(seed, 6, layout);
  const count = Math.max(200, 20_000 / gapMs);
  await mesh.pass(60_000);
  const idle = await mesh.total('datagramsSent', () => mesh.pass(count * gapMs));
  await mesh.stream(0, Math.max(3, 5_000 / gapMs), gapMs);
  return ((await mesh.total('datagramsSent', () => mesh.stream(0, count, gapMs, 300))) - idle) / count;
}

/** Bytes per member and second in the four minutes after each has emitted once. */
export async function idleBytes(seed, size) {
  const mesh = await startMesh(seed, size, 'lan', 6);
  for (let from = 0; from < size; from++) mesh.emit(from);
  await mesh.pass(5_000);
  return (await mesh.total('bytesSent', () => mesh.pass(240_000))) / size / 240;
}

/** What the others carry, as a share of the events for a listener that reads its socket in about every sixth ms. */
export async function relayedShareWhileBusy(seed, bytes, gapMs) {
  const stream = each => each.growth('bytesReceived', () => each.stream(3, 200, gapMs, bytes));
  const calm = await stream(await startMesh(seed, 4, 'lan', 1));
  const mesh = await startMesh(seed, 4, 'lan', 1);
  let readAt = 0;
  mesh.readAt = (host, now) => {
    if (host === 0 && now > readAt) for (readAt = now; !mesh.chance(1 / 6);) readAt++;
    return host === 0 ? readAt : now;
  };
  const busy = await stream(mesh);
  return (busy[1] + busy[2] - calm[1] - calm[2]) / calm[0];
}
