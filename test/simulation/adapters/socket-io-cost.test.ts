// Counts work and bytes.
import { afterEach, expect, it, vi } from 'vitest';
import { PacketIndex } from '../../../lib/adapters/socket.io/packet-index.js';
import { SessionStore } from '../../../lib/adapters/socket.io/session-store.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';

afterEach(() => void vi.restoreAllMocks());

/** Counts the calls of a method. Unlike a spy, it keeps no record of them. */
async function countCalls(owner, method: string, action: () => unknown) {
  const original = owner.prototype[method];
  let calls = 0;
  owner.prototype[method] = function (...args) {
    calls++;
    return original.apply(this, args);
  };
  try {
    await action();
  } finally {
    owner.prototype[method] = original;
  }
  return calls;
}

const countReads = action => countCalls(PacketIndex, 'at', action);
const times = (count: number, action) => Array.from({ length: count }, (_, i) => action(i));
const bytesSent = ({ node }) => node.metrics().bytesSent;

async function connectAll({ network }, clients: Client[], server) {
  for (const client of clients) client.connect(server);
  expect(await network.runUntil(() => clients.every(({ isConnected }) => isConnected), 10_000)).toBe(true);
}

async function startCrowd(size: number, count: number, options = {}) {
  const lab = await startRecoveryLab(size, options);
  const clients: Client[] = times(count, () => new Client());
  await connectAll(lab, clients, lab.servers[0]);
  await lab.network.run(100);
  const leave = () => clients.forEach(client => client.disconnect());
  const recovered = () => clients.filter(client => client.recovered).length;
  return { ...lab, clients, leave, recovered, io: lab.servers[0].io };
}

it.each<[string, (i: number) => string[]]>([
  ['one room', () => ['room']],
  ['two rooms in turn', i => [i % 2 === 0 ? 'room' : 'muted']],
  ['a room and a changing sender', i => [`sender ${i}`, 'muted']],
])('does not read packets for clients that they except by %s', async (_title, except) => {
  const lab = await startCrowd(1, 100, { adapter: { maxRecoveryBytes: 500_000 } });
  const { io, clients, servers } = lab;
  io.socketsJoin('muted');
  for (const client of clients.slice(50)) client.disconnect();
  const emit = () => times(2_000, i => io.except(except(i)).emit('news', i));
  expect(await countReads(emit)).toBeLessThan(2 * 2_000);
  lab.leave();
  io.emit('news', 'last');
  expect(await countReads(() => connectAll(lab, clients, servers[0]))).toBeLessThan(10 * 100);
  expect(clients.map(({ news }) => news)).toEqual(times(100, () => ['last']));
});

it('spreads an eviction over many emits, while clients leave and return', async () => {
  const lab = await startCrowd(1, 600, { adapter: { maxRecoveryBytes: 500_000 } });
  const { io, clients, servers } = lab;
  const reads = [];
  const visits = [];
  lab.leave();
  for (let i = 0; i < 1_500; i++)
    visits.push(await countCalls(SessionStore, 'truncate', () => io.to('empty').emit('news')));
  expect(Math.max(...visits)).toBeGreaterThan(0);
  expect(Math.max(...visits)).toBeLessThan(100);

  await connectAll(lab, clients, servers[0]);
  io.emit('news', 'old');
  for (let i = 0; i < 1_500; i++) {
    reads.push(await countReads(() => io.to('empty').emit('news')));
    // From the first eviction of "old" on, the last clients overtake the sweep.
    if (i > 700) clients[599 - (i % 600)].disconnect();
  }
  expect(Math.max(...reads)).toBeLessThan(400);
  io.emit('news', 'new');
  await connectAll(lab, clients, servers[0]);
  expect(clients.map(({ news }) => news)).toEqual(times(600, () => ['old', 'new']));
});

it('takes many evicted packets out of the index over several emits', async () => {
  const { io } = await startCrowd(1, 1, { adapter: { maxRecoveryBytes: 4_000_000 } });
  times(7_000, i => io.local.to('empty').emit('news', i));
  const starts = [0];
  const { push } = PacketIndex.prototype;
  vi.spyOn(PacketIndex.prototype, 'push').mockImplementation(function (entry) {
    starts.push(this.start);
    push.call(this, entry);
  });
  times(12, () => io.local.to('empty').emit('news', 'x'.repeat(1_000_000)));
  expect(starts.at(-1)).toBeGreaterThan(7_000);
  expect(Math.max(...starts.slice(1).map((start, i) => start - starts[i]))).toBe(1_000);
});

it('does not search the log for an offset that has left it', async () => {
  const lab = await startCrowd(1, 20, { adapter: { maxRecoveryBytes: 500_000 } });
  lab.leave();
  times(2_000, i => lab.io.emit('news', i));
  expect(await countReads(() => connectAll(lab, lab.clients, lab.servers[0]))).toBeLessThan(400);
  expect(lab.io.sockets.adapter.recoveryStats().unknownOffset).toBe(20);
});

it('looks only at the sessions that a room operation selects, and at an ended one no more', async () => {
  const lab = await startCrowd(1, 100);
  const { io, clients, servers } = lab;
  const add = vi.spyOn(SessionStore.prototype, 'add');
  for (const { sid } of clients.slice(0, 10)) io.sockets.sockets.get(sid).join('few');
  lab.leave();
  const seen = new Set();
  for (const [stored] of add.mock.calls) {
    let failure;
    Object.defineProperty(stored, 'failure', {
      get() {
        seen.add(stored);
        return failure;
      },
      set(value) {
        failure = value;
      },
    });
  }
  io.in('few').except(clients[0].sid).socketsJoin('other');
  expect(seen.size).toBe(10);
  seen.clear();
  io.in('few').except(clients[0].sid).socketsLeave('other');
  expect(seen.size).toBe(1);
  await connectAll(lab, clients, servers[0]);
  expect(clients.map(({ recovered }) => recovered)).toEqual(times(100, i => i === 0 || i >= 10));
});

it('does not shorten the histories of all clients in one room operation', async () => {
  const { io } = await startCrowd(1, 20);
  const searches = [];
  for (let i = 0; i < 1_050; i++)
    searches.push(await countCalls(PacketIndex, 'select', () => io[i % 2 === 0 ? 'socketsJoin' : 'socketsLeave']('a')));
  expect(searches.filter(count => count > 0)).toHaveLength(20);
});

it('does not read, for each returning client, what the return of the others has logged', async () => {
  const lab = await startCrowd(2, 300);
  lab.servers[1].io.on('connection', socket => socket.emit('welcome back'));
  lab.leave();
  expect(await countReads(() => connectAll(lab, lab.clients, lab.servers[1]))).toBeLessThan(40 * 300);
  expect(lab.recovered()).toBe(300);
});

const REPORTS = times(20, i => `${i}`.padEnd(5_000, '.'));

it.each([
  ['has the packets', 0],
  ['started later', 1],
  ['lacks local packets', 1],
])('sends missed data at most once to a server that %s', async (kind, copies) => {
  // Too little memory for a copy for each client.
  const lab = await startCrowd(2, 100, { adapter: { maxRecoveryBytes: 1_000_000 } });
  const { io, clients, servers, network } = lab;
  lab.leave();
  for (const report of REPORTS) (kind === 'lacks local packets' ? io.local : io).emit('news', report);
  await network.run(60_000);
  const target = kind === 'started later' ? await lab.addServer() : servers[1];
  await lab.cluster.converge();
  const before = bytesSent(servers[0]);
  await connectAll(lab, clients, target);
  expect(clients.map(({ news }) => news)).toEqual(times(100, () => REPORTS));
  expect(bytesSent(servers[0]) - before).toBeLessThan(copies * 110_000 + 100 * 700);
});

it('spends about a byte on each packet that a client missed', async () => {
  const lab = await startCrowd(2, 10);
  lab.leave();
  times(1_000, i => lab.servers[i % 2].io.emit('news', i));
  await lab.network.run(5_000);
  const before = bytesSent(lab.servers[0]);
  await connectAll(lab, lab.clients, lab.servers[1]);
  expect(lab.clients.map(({ news }) => news.length)).toEqual(times(10, () => 1_000));
  expect(bytesSent(lab.servers[0]) - before).toBeLessThan(10 * 2_000);
});

it('resumes the clients that waited for one packet in several turns', async () => {
  const lab = await startCrowd(2, 200);
  const { network, servers } = lab;
  const byTime = {};
  servers[1].io.on('connection', () => (byTime[network.now()] = (byTime[network.now()] ?? 0) + 1));
  lab.leave();
  lab.io.local.emit('news', 1);
  network.conditions = () => ({ latencyMs: 40 });
  await connectAll(lab, lab.clients, servers[1]);
  expect(lab.recovered()).toBe(200);
  expect(Math.max(...Object.values<number>(byTime))).toBeLessThan(100);
});

it.each(['stays', 'closes'])('imports a large handover in steps on a server that %s', async fate => {
  const lab = await startCrowd(2, 1);
  const { network, servers, clients, cluster } = lab;
  // Gets the session only from the second server.
  const third = await lab.addServer(false);
  await cluster.converge();
  lab.leave();
  times(5_000, i => lab.io.local.emit('news', i));
  const push = vi.spyOn(PacketIndex.prototype, 'push');
  void servers[0].close();
  expect(await network.runUntil(() => push.mock.calls.length > 0, 5_000)).toBe(true);
  expect(push.mock.calls.length).toBeLessThanOrEqual(2_000);
  push.mockRestore();
  const target = fate === 'stays' ? servers[1] : await lab.replaceServer(third);
  if (fate === 'closes') await cluster.outcome(servers[1].close());
  await connectAll(lab, clients, target);
  expect(clients[0].news).toEqual(times(5_000, i => i));
});

it.each([60, 0])('hands a long history to a server that joined %i s before', async seconds => {
  const lab = await startCrowd(1, 1);
  const { network, servers, clients, cluster } = lab;
  lab.leave();
  times(2_500, i => lab.io.local.emit('news', i));
  await network.run(2_000);
  const added = await lab.addServer();
  await network.runUntil(() => added.node.isReady && servers[0].node.members().length > 0, 5_000);
  network.advance(1_000 * seconds);
  await network.run(50 * seconds);
  await cluster.outcome(servers[0].close());
  await connectAll(lab, clients, added);
  expect(clients[0].news).toEqual(times(2_500, i => i));
});

it.each<[string, number, (io, sid: string) => unknown]>([
  ['nothing', 2_100, () => {}],
  ['a removal', 2_099, (io, sid) => io.in(sid).socketsLeave('room')],
])('stores the sessions of a large handover in steps, with %s in between', async (_title, recovered, action) => {
  const lab = await startCrowd(2, 2_100);
  const { network, servers, clients } = lab;
  lab.leave();
  const add = vi.spyOn(SessionStore.prototype, 'add');
  void servers[0].close();
  expect(await network.runUntil(() => add.mock.calls.length > 0, 5_000)).toBe(true);
  expect(add.mock.calls.length).toBe(2_000);
  add.mockRestore();
  action(servers[1].io, clients.at(-1).sid);
  servers[1].io.emit('news', 1);
  await connectAll(lab, clients, servers[1]);
  expect(lab.recovered()).toBe(recovered);
  expect(clients.filter(({ news }) => news.length === 1)).toHaveLength(recovered);
});

it.each([
  ['all sessions', false],
  ['all but one', true],
  ['all but one, which joins the room later', true],
])('hands over packets that except %s: %s', async (title, isNeeded) => {
  const lab = await startCrowd(2, 5);
  const { io, clients, servers, cluster } = lab;
  const sockets = [...io.sockets.sockets.values()];
  for (const socket of isNeeded ? sockets.slice(0, -1) : sockets) socket.join('muted');
  // The histories then start after the joins.
  await lab.network.run(100);
  lab.leave();
  await connectAll(lab, clients, servers[0]);
  clients.at(-1).hears = false;
  for (const report of REPORTS) io.local.except('muted').emit('news', report);
  if (title.includes('later')) io.sockets.sockets.get(clients.at(-1).sid).join('muted');
  const before = bytesSent(servers[0]);
  await cluster.outcome(io.close());
  await connectAll(lab, clients, servers[1]);
  expect(bytesSent(servers[0]) - before > 100_000).toBe(isNeeded);
  expect(clients.map(({ news }) => news)).toEqual([[], [], [], [], isNeeded ? REPORTS : []]);
});

it('encodes a large answer over several turns', async () => {
  const { io, servers, network, cluster, clients } = await startCrowd(2, 2_100);
  const byTime = {};
  const read = () => (byTime[network.now()] = (byTime[network.now()] ?? 0) + 1);
  for (const { data } of io.sockets.sockets.values()) Object.defineProperty(data, 'n', { get: read, enumerable: true });
  const sockets = await cluster.outcome(servers[1].io.fetchSockets());
  expect(sockets.map(({ id }) => id)).toEqual(clients.map(({ sid }) => sid));
  expect(Object.values(byTime)).toEqual([2_048, 52]);
});

it.each([1_024, 2 ** 20])(
  'answers with many sockets or rooms in each message of at most %i bytes',
  async maxMessageBytes => {
    const { servers, clients, cluster } = await startCrowd(2, 300, { node: { maxMessageBytes } });
    const sendTo = vi.spyOn(servers[0].node, 'sendTo');
    const { io } = servers[1];
    const sids = clients.map(({ sid }) => sid);
    expect((await cluster.outcome(io.fetchSockets())).map(({ id }) => id)).toEqual(sids);
    expect(await cluster.outcome(io.sockets.adapter.allRooms())).toEqual(new Set(['room', ...sids]));
    expect(sendTo.mock.calls.length).toBeLessThan(maxMessageBytes === 1_024 ? 200 : 10);
  },
);
