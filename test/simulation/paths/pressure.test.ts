import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Relays } from '../../../lib/engine/unicast/relays.js';
import { GwyhRecordBuilder, GwyhServer } from '../../../lib/index.js';
import { parseObject } from '../../../lib/runtime/delivery/messages/direct-messages.js';
import { Notices } from '../../../lib/runtime/delivery/messages/notices.js';
import { seedsUpTo } from '../../support/seeds.js';
import { between, quantile, startMesh } from './scenarios.js';

const logger = { log() {}, warn() {}, error() {} };

/** Counts the frames that any node sends through another. */
function countRelayed() {
  const spy = vi.spyOn(Relays.prototype, 'sendData');
  onTestFinished(() => spy.mockRestore());
  return spy.mock.calls;
}

/** Puts a queue with that rate, in bytes per ms, between the odd and the even members. */
function addBottleneck(mesh, rate, bufferMs) {
  const link = { rate, offered: 0, freeAt: [0, 0] };
  mesh.fault = (from, to, bytes) => {
    const [side, now] = [from % 2, mesh.network.now()];
    if (side === to % 2) return 0.3;
    if (side === 1) link.offered += bytes;
    if (link.freeAt[side] - now > bufferMs) return Infinity;
    link.freeAt[side] = Math.max(now, link.freeAt[side]) + bytes / link.rate;
    return link.freeAt[side] - now + 10;
  };
  return link;
}

/** The odd members emit 100 events a second for member 0. Returns the bytes per ms that are offered to the link. */
async function load(mesh, link, seconds, bytes) {
  link.offered = 0;
  for (let i = 0; i < 100 * seconds; i++) await mesh.stream(1 + 2 * (i % 4), 1, 10, bytes);
  return link.offered / (1_000 * seconds);
}

describe.each(seedsUpTo(1))('a shared link, seed %i', seed => {
  it.each([
    [100, 20],
    [800, 20],
    [800, 150],
    [3_000, 60],
  ])('recovers from a second of congestion with events of %i bytes and %i ms of buffer', async (bytes, bufferMs) => {
    const mesh = await startMesh(seed, 8, 'metro', 1);
    const link = addBottleneck(mesh, Infinity, bufferMs);
    await load(mesh, link, 5, bytes);
    const calm = await load(mesh, link, 5, bytes);
    link.rate = calm / 3;
    await load(mesh, link, 1, bytes);
    link.rate = calm / 0.7;
    await load(mesh, link, 10, bytes);
    expect(mesh.takeDelays().length).toBeGreaterThan(2_090);
    expect(await load(mesh, link, 5, bytes)).toBeLessThan(1.15 * calm);
    expect(quantile(mesh.takeDelays(), 0.99)).toBeLessThan(100);
  });

  it.each([20, 150])(
    'is offered less than twice what it carries in an overload, with %i ms of buffer',
    async bufferMs => {
      const mesh = await startMesh(seed, 8, 'metro', 1);
      const link = addBottleneck(mesh, Infinity, bufferMs);
      link.rate = (await load(mesh, link, 5, 500)) / 1.3;
      expect(await load(mesh, link, 8, 500)).toBeLessThan(2 * link.rate);
      link.rate *= 10;
      await mesh.pass(10_000);
      expect(mesh.takeDelays()).toHaveLength(1_300);
    },
  );
});

it('a long bottleneck starts no gossip but a few fences, and its backlog drains', async () => {
  const mesh = await startMesh(1, 8, 'metro', 3);
  const link = addBottleneck(mesh, Infinity, 50);
  const calm = await load(mesh, link, 2, 500);
  link.rate = calm / 20;
  const notices = vi.spyOn(Notices.prototype, 'send');
  const segments = await mesh.total('segmentsSent', () => load(mesh, link, 9, 500));
  const types = notices.mock.calls.map(([, , , body]) => ('offset' in parseObject(body) ? 'fence' : 'other'));
  notices.mockRestore();
  // Each of the four emitters may send a fence every 4 s, and one that warns of late events. A fence crosses each link
  // at most once in each direction.
  expect(types).not.toContain('other');
  expect(types.length).toBeLessThanOrEqual(4 * 3);
  expect(segments).toBeLessThanOrEqual(types.length * 8 * 7);
  link.rate = 3 * calm;
  await load(mesh, link, 10, 500);
  mesh.takeDelays();
  expect(await load(mesh, link, 2, 500)).toBeLessThan(1.15 * calm);
  expect(quantile(mesh.takeDelays(), 0.99)).toBeLessThan(100);
});

it('events for a listener that no relay reaches are gossiped after ten seconds, slowly at first', async () => {
  const mesh = await startMesh(1, 4, 'metro', 1);
  await mesh.stream(3, 5, 100);
  mesh.takeDelays();
  // The members form a chain, so the emitter's only link cannot reach the listener.
  mesh.fault = (a, b) => (Math.abs(a - b) > 1 ? Infinity : undefined);
  const deliveredIn = async seconds => (await mesh.stream(3, 20 * seconds, 50, 900), mesh.takeDelays().length);
  const counts = [await deliveredIn(10), await deliveredIn(3), await deliveredIn(17)];
  expect(counts[0]).toBe(0);
  expect(counts[1]).toBeGreaterThan(0);
  expect(counts[1]).toBeLessThan(10);
  await mesh.pass(100);
  expect(counts[1] + counts[2] + mesh.takeDelays().length).toBe(600);
});

it('gossip sends no more copies after a link has lost many', async () => {
  const mesh = await startMesh(1, 36, 'metro');
  const copies = async () => {
    const sent = await mesh.total('segmentsSent', async () => {
      for (let i = 0; i < 18; i++) await mesh.stream(1 + 2 * i, 1, 150, 500);
    });
    return sent / 18;
  };
  await copies();
  const calm = await copies();
  expect(calm).toBeGreaterThan(35);
  mesh.fault = (a, b) => (a % 2 !== b % 2 && mesh.chance(0.4) ? Infinity : undefined);
  await copies();
  mesh.fault = () => undefined;
  await mesh.pass(1_000);
  expect(await copies()).toBeLessThan(1.1 * calm);
});

it.each([30, 90])('a listener that pauses for about %i ms at a time starts almost no search', async pauseMs => {
  const mesh = await startMesh(1, 5, 'lan', 1);
  let readAt = 0;
  mesh.readAt = (host, now) => {
    if (host === 0 && now > readAt) for (readAt = now; !mesh.chance(1 / pauseMs);) readAt++;
    return host === 0 ? readAt : now;
  };
  await mesh.stream(4, 250, 20);
  const relayed = countRelayed();
  await mesh.stream(4, 1_000, 20);
  expect(relayed.length).toBeLessThan(10);
});

/** Member 0 serves `kind`. Returns a function with which member 1 calls it, and the delays of the calls that ran. */
async function serve(mesh, kind) {
  const [{ node }, caller] = mesh.members;
  const delays = [];
  const handle = ({ at, text }) => (delays.push(mesh.network.now() - at), text);
  const server = new GwyhServer(node, { logger });
  server.addHandler('call', async data => handle(data), true, kind === 'group' ? { queue: 'q' } : {});
  node.serve('call', request => request.end(Buffer.from(handle(JSON.parse(Buffer.from(request.payload).toString())))));
  server.listen(() => undefined);
  await mesh.pass(3_000);
  const service = 'service-0';
  const client = kind === 'service' ? caller.client.forService(service) : caller.client;
  const call = zones => {
    const data = { at: mesh.network.now(), text: 'x'.repeat(900) };
    const builder = new GwyhRecordBuilder(data);
    if (kind === 'request') void caller.node.request('call', Buffer.from(JSON.stringify(data)), { zones });
    else client.emit('call', (zones ? builder.setZones(zones) : builder).build());
  };
  const repeat = async (count, zones = undefined) => {
    for (let i = 0; i < count; i++) await (call(zones), mesh.pass(200));
    await mesh.pass(1_000);
    return delays.splice(0);
  };
  return repeat;
}

describe('calls', () => {
  describe.each(['group', 'service', 'request'])('of the kind "%s"', kind => {
    it('find a relay on a cut path, and leave it when the path has healed', async () => {
      const mesh = await startMesh(1, 4, 'metro', 0);
      const repeat = await serve(mesh, kind);
      await repeat(5);
      mesh.fault = between(0, 1, () => Infinity);
      const delays = await repeat(150);
      expect(delays).toHaveLength(150);
      expect(Math.max(...delays)).toBeLessThan(500);
      expect(mesh.members[1].logs.filter(line => line.includes('Another member relays'))).toHaveLength(1);
      mesh.fault = () => undefined;
      expect(Math.round((await repeat(30)).at(-1))).toBe(10);
    });

    it('take a quicker route through a third zone until they are restricted', async () => {
      const mesh = await startMesh(1, 3, 'regions', 0);
      const repeat = await serve(mesh, kind);
      let entered = 0;
      const slow = between(0, 1, () => 300);
      mesh.fault = (from, to, bytes) => ((entered += Number(to === 2 && bytes > 900)), slow(from, to, bytes));
      expect(Math.round((await repeat(50)).at(-1))).toBe(150);
      entered = 0;
      expect(await repeat(50, ['region-0'])).toHaveLength(50);
      expect(entered).toBe(0);
    });
  });
});

it('a relay that becomes slow is replaced', async () => {
  const mesh = await startMesh(1, 5, 'metro', 1);
  const cut = between(0, 4, () => Infinity);
  let relay;
  mesh.fault = (a, b, bytes) => (a === 4 && b > 0 && bytes > 900 && (relay = b), cut(a, b, bytes));
  await mesh.stream(4, 100, 100, 900);
  mesh.fault = (a, b, bytes) => (a + b === relay && a * b === 0 ? 30 : cut(a, b, bytes));
  await mesh.stream(4, 100, 100, 900);
  const delays = mesh.takeDelays().map(Math.round);
  expect([delays[99], delays[100], delays[199]]).toEqual([20, 40, 20]);
});

it('a relay that becomes busy is replaced', async () => {
  const mesh = await startMesh(1, 6, 'lan', 1);
  const cut = between(0, 5, () => Infinity);
  let relay;
  mesh.fault = (a, b, bytes) => (a === 5 && b > 0 && bytes > 900 && (relay = b), cut(a, b, bytes));
  await mesh.stream(5, 200, 47, 900);
  const busy = relay;
  mesh.readAt = (host, now) => (host === busy && now % 100 < 70 ? now + 70 - (now % 100) : now);
  await mesh.stream(5, 200, 47, 900);
  expect(Math.max(...mesh.takeDelays().slice(200))).toBeGreaterThan(20);
  await mesh.stream(5, 100, 47, 900);
  expect(quantile(mesh.takeDelays(), 0.9)).toBeLessThan(5);
});

it('a quicker relay carries the stream instead of a copy of it', async () => {
  const mesh = await startMesh(1, 3, 'metro', 1);
  let direct = 0;
  mesh.fault = between(0, 2, (_from, bytes) => ((direct += Number(bytes > 900)), 100));
  await mesh.stream(2, 100, 50, 900);
  direct = 0;
  await mesh.stream(2, 200, 50, 900);
  expect(Math.round(mesh.takeDelays().at(-1))).toBe(20);
  expect(direct).toBeLessThanOrEqual(5);
});

it('an event after a pause goes as early data, and through no other member', async () => {
  const mesh = await startMesh(1, 18, 'metro', 6);
  await mesh.stream(17, 5, 1_100);
  await mesh.pass(90_000);
  mesh.takeDelays();
  const relayed = countRelayed();
  await mesh.stream(17, 1, 1_000, 500);
  expect(mesh.takeDelays().map(Math.round)).toEqual(Array(6).fill(10));
  expect(relayed).toEqual([]);
});
