import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhInspector, GwyhRecordBuilder } from '../../../lib/index.js';
import { between, startMesh } from './scenarios.js';

async function settle({ pass }, promise) {
  let isDone = false;
  const result = promise.finally(() => (isDone = true));
  for (let i = 0; i < 3_000; i++) if (!isDone) await pass(10);
  return result;
}

async function startCut() {
  const mesh = await startMesh(1, 5, 'metro', 1);
  mesh.fault = between(0, 4, () => Infinity);
  await mesh.stream(4, 1, 12_000);
  expect(mesh.deliveries.splice(0)).toMatchObject([{ hops: 2 }]);
  return mesh;
}

const carriersOf = async (mesh, during, minBytes) =>
  (await mesh.growth('bytesReceived', during)).flatMap((bytes, i) => (bytes > minBytes ? i : []));

describe('a cut path with a relay', () => {
  it('is logged once, and used again when it has healed', async () => {
    const mesh = await startCut();
    const logs = () => mesh.members.flatMap(each => each.logs.filter(line => line.includes(' answers ')));
    expect(logs()).toEqual([expect.stringContaining('Another member relays its messages')]);
    mesh.fault = () => undefined;
    await mesh.stream(4, 100, 100);
    expect(await carriersOf(mesh, () => mesh.stream(4, 100, 100, 900), 40_000)).toEqual([0]);
    expect(logs().slice(1)).toEqual([expect.stringContaining('answers this node again')]);
  });

  it('is unreachable for checkPath()', async () => {
    const mesh = await startCut();
    const [a, b, , , emitter] = mesh.members.map(({ node }) => node);
    const checks = [a, b].map(({ id }) => new GwyhInspector(b).checkPath(emitter.id, id));
    expect(await settle(mesh, Promise.all(checks))).toEqual(['unreachable', 'ok']);
  });

  it('carries a confirmed invalidation', async () => {
    const mesh = await startCut();
    const caches = mesh.members.map(({ node }) => new GwyhCache(node));
    await caches[0].wrap('key', () => 1);
    await settle(mesh, caches[4].invalidate('key', { confirm: true }));
    expect(caches[0].has('key')).toBe(false);
  });

  it('carries large events once, through one member', async () => {
    const mesh = await startCut();
    const received = await mesh.growth('bytesReceived', () => mesh.stream(4, 4, 1_500, 500_000));
    expect(mesh.takeDelays()).toHaveLength(4);
    expect(received[1] + received[2] + received[3]).toBeLessThan(1.4 * 2_000_000);
  });

  it.each([1, 2, 3])('keeps large events intact while it fails and heals repeatedly, seed %i', async seed => {
    const mesh = await startMesh(seed, 4, 'metro', 1);
    const [sent, received] = [[], []];
    mesh.members[0].node.onBroadcast(payload => void received.push(Buffer.from(payload)));
    await mesh.pass(1_000);
    for (let i = 0; i < 60; i++) {
      sent.push(Buffer.alloc(1 + ((i * 7_919 * seed) % 100_000), `event ${i}`));
      void mesh.members[3].node.broadcast(sent[i]);
      await mesh.pass(15);
      mesh.fault = between(0, 3, () => (mesh.chance(i % 20 < 12 ? 1 : 0.05) ? Infinity : undefined));
      await mesh.pass(200);
    }
    await mesh.pass(10_000);
    expect(sent.map((payload, i) => received[i]?.equals(payload))).toEqual(Array(60).fill(true));
    expect(received).toHaveLength(60);
  });

  it('changes to another relay when that one fails', async () => {
    const mesh = await startCut();
    const [, relay] = await carriersOf(mesh, () => mesh.stream(4, 50, 100, 900), 40_000);
    expect(relay).toBeLessThan(4);
    const cut = mesh.fault;
    mesh.fault = (a, b) => (a === relay || b === relay ? Infinity : cut(a, b));
    await mesh.stream(4, 100, 100);
    const delays = mesh.takeDelays();
    expect(delays).toHaveLength(150);
    expect(Math.max(...delays)).toBeLessThan(500);
  });
});

it.each([
  ['an event takes', undefined, 150],
  ['a restricted event avoids', ['region-0'], 300],
])('%s a quicker route through a third zone', async (_, zones, ms) => {
  const mesh = await startMesh(1, 3, 'regions', 1);
  mesh.fault = between(0, 1, () => 300);
  await mesh.pass(10_000);
  for (let i = 0; i < 10; i++) {
    const record = new GwyhRecordBuilder({ at: mesh.network.now() });
    mesh.members[1].client.emit('event', (zones ? record.setZones(zones) : record).build());
    await mesh.pass(1_000);
  }
  expect(mesh.takeDelays().map(Math.round)).toEqual(Array(10).fill(ms));
});

it('a loss makes the acks of a steady stream prompt for a minute', async () => {
  const mesh = await startMesh(1, 2, 'lan');
  const delays = [];
  for (const seconds of [3, 50, 70]) {
    await mesh.stream(0, 10 * seconds + 3, 100);
    mesh.takeDelays();
    let sent = 0;
    mesh.fault = between(0, 1, (_from, bytes) => (bytes > 900 && sent++ === 0 ? Infinity : undefined));
    await mesh.stream(0, 1, 500, 900);
    delays.push(...mesh.takeDelays());
  }
  expect(delays.map(ms => ms < 10)).toEqual([false, true, false]);
});

it.each([
  ['lan', [1, 2, 3, 4], 20],
  ['regions', [0], 460],
])('a request waits for no timeout during its handshake (%s, losing packets %j)', async (layout, losses, limitMs) => {
  const mesh = await startMesh(1, 20, layout);
  for (const { node } of mesh.members) node.serve('ping', request => request.end(request.payload));
  await mesh.pass(90_000);
  const caller = mesh.members[19].node;
  // On the zone route, the request would not wait for the handshake at all.
  caller['running'].engine.unicast.zoneRoute.leadsTo = () => false;
  const strangers = mesh.members.flatMap(({ node }, i) =>
    i % 3 === 1 || caller.links().some(({ id }) => id === node.id) ? [] : i,
  );
  for (const lost of losses) {
    const to = strangers.pop();
    let sent = 0;
    mesh.fault = between(19, to, () => (++sent === lost ? Infinity : undefined));
    const at = mesh.network.now();
    await settle(mesh, caller.request('ping', Buffer.alloc(1), { member: mesh.members[to].node.id }));
    expect(sent).toBeGreaterThan(5);
    expect(Math.round(mesh.network.now() - at)).toBeLessThanOrEqual(limitMs);
  }
});

it.each([
  [8, 1, 500_000, 2],
  [8, 8, 150_000, 2],
  [8, 8, 100_000, 8],
  [4, 1, 500_000, 4],
])(
  'for %i listeners beside %i bystanders, %i bytes are uploaded %i times',
  async (listeners, bystanders, bytes, copies) => {
    const from = listeners + bystanders;
    const mesh = await startMesh(1, from + 1, 'lan', listeners);
    const sent = await mesh.growth('bytesSent', () => mesh.stream(from, 1, 1_000, bytes));
    expect(mesh.takeDelays()).toHaveLength(listeners);
    expect(Math.floor(sent[from] / bytes)).toBe(copies);
  },
);

it('early data survives a new key, but not the removal of its own', async () => {
  const mesh = await startMesh(1, 16, 'metro', 8);
  const [oldKey, newKey] = ['5e0c91d7', 'a41b37f2'].map(text => `hex:${text.repeat(8)}`);
  await mesh.stream(15, 1, 1_000);
  const slowest = [];
  for (const keys of [[oldKey, newKey], [newKey]]) {
    await mesh.pass(80_000);
    await settle(mesh, Promise.all(mesh.members.map(({ node }) => node.rotateKeys(keys))));
    await mesh.pass(5_000);
    mesh.takeDelays();
    await mesh.stream(15, 1, 1_000);
    slowest.push(Math.round(Math.max(...mesh.takeDelays())));
  }
  // Without keys, the event takes up to two relays.
  expect(slowest).toEqual([10, 30]);
});

it('only one neighbour joins the search for a quicker route to another region', async () => {
  const mesh = await startMesh(1, 12, 'regions', 1);
  const { node } = mesh.members[0];
  const from = mesh.members.findIndex((each, i) => i % 3 > 0 && node.links().some(({ id }) => id === each.node.id));
  const relays = new Set();
  mesh.fault = (a, b, bytes) => void (a === from && b !== 0 && bytes > 900 && relays.add(b));
  await mesh.stream(from, 5, 1_000, 900);
  expect(relays.size).toBe(1);
});

it.each([
  ['lan', 0],
  ['metro', 10],
])('after a loss (%s), a relay gets %i of the next ten events', async (layout, copies) => {
  const mesh = await startMesh(1, 3, layout, 1);
  await mesh.stream(2, 3, 1_000);
  let sent = 0;
  mesh.fault = between(0, 2, (_from, bytes) => (bytes > 900 && sent++ === 0 ? Infinity : undefined));
  await mesh.stream(2, 1, 1_000, 900);
  let relayed = 0;
  mesh.fault = between(1, 2, (_from, bytes) => void (relayed += Number(bytes > 900)));
  await mesh.stream(2, 10, 100, 900);
  expect(relayed).toBe(copies);
});
