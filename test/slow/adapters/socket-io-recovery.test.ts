import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';
import { limitRate } from '../../support/nodes/request-lab.js';

it.each([
  ['the same server', 0, false],
  ['another server', 1, false],
  ['another server after the first has closed', 1, true],
  ['a server that started after the first had closed', 2, true],
])('restores the id, rooms, data and packets on %s', async (_title, target, closes) => {
  const { cluster, network, servers, addServer, connect } = await startRecoveryLab(2, {
    node: { maxMessageBytes: 1_024 },
  });
  const client = await connect(new Client('/tenant-1'), servers[0]);
  const { sid } = client;
  const [a, b] = servers.map(({ io }) => io.of('/tenant-1'));
  client.hears = false;
  a.sockets.get(sid).emit('news', 'private');
  for (const letter of 'xyz') a.local.emit('news', letter.repeat(600));
  a.except('room').emit('news', 'excluded');
  a.volatile.emit('news', 'volatile');
  servers[0].io.emit('news', 'other namespace');
  client.disconnect();
  if (closes) await cluster.outcome(servers[0].close());
  b.local.emit('news', 'local elsewhere');
  b.to('room').emit('news', 'away');
  await network.run(5_000);
  if (target === 2) servers.push(await addServer());
  await connect(client, servers[target]);
  b.to(sid).emit('news', 'back');
  await network.run(1_000);
  expect(client).toMatchObject({ recovered: true, sid });
  expect(client.news).toEqual(['private', ...[...'xyz'].map(letter => letter.repeat(600)), 'away', 'back']);
  const { rooms, data } = servers[target].io.of('/tenant-1').sockets.get(sid);
  expect({ rooms, data }).toEqual({ rooms: new Set([sid, 'room']), data: { since: new Date(5) } });
});

it('recovers a client whose last packet is older than the duration', async () => {
  const { network, servers, connect } = await startRecoveryLab(2, { recovery: { maxDisconnectionDuration: 5_000 } });
  const client = await connect(new Client(), servers[0]);
  servers[1].io.to('elsewhere').emit('news', 'for others');
  network.advance(20_000);
  client.disconnect();
  servers[1].io.emit('news', 1);
  expect(await connect(client, servers[1])).toMatchObject({ recovered: true, news: [1] });
});

it('recovers a packet that its server did not get during a short outage', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  cluster.isolate(servers[0].node);
  servers[1].io.emit('news', 1);
  network.advance(3_000);
  network.heal();
  await cluster.converge();
  await connect(client, servers[1]);
  expect(client).toMatchObject({ recovered: true, news: [1] });
});

it('replays what comes while a middleware runs', async () => {
  const { network, servers, connect } = await startRecoveryLab(2, { recovery: { skipMiddlewares: false } });
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  servers[1].io.use((_socket, next) => {
    servers[0].io.emit('news', 1);
    network.schedule(network.now() + 100, () => next());
  });
  expect(await connect(client, servers[1])).toMatchObject({ recovered: true, news: [1] });
});

it('does not leave a client in a namespace that was removed with its dead connection', async () => {
  const { network, servers, connect } = await startRecoveryLab(1, { server: { cleanupEmptyChildNamespaces: true } });
  const client = await connect(new Client('/tenant-1'), servers[0]);
  client.connect(servers[0]);
  await network.run(10);
  expect(client.isConnected).toBe(false);
  await connect(client, servers[0]);
  servers[0].io.of('/tenant-1').emit('news', 1);
  expect(client).toMatchObject({ recovered: true, news: [1] });
});

it('does not wait for a frozen server that lacks the session, or fail on one without recovery', async () => {
  const { cluster, network, servers, addServer, connect } = await startRecoveryLab(3);
  const plain = await addServer(false);
  await cluster.converge();
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  plain.io.emit('news', 1);
  servers[2].freeze(3_000);
  const startedAt = network.now();
  await connect(client, servers[1]);
  expect(network.now() - startedAt).toBeLessThan(100);
  await network.run(100);
  expect(client).toMatchObject({ recovered: true, news: [1] });
});

const countsOf = ({ io }) =>
  Object.fromEntries(Object.entries(io.sockets.adapter.recoveryStats()).filter(([, count]) => count > 0));

const flood = (io, room: string) => Array.from({ length: 30 }, () => io.to(room).emit('news', 'x'.repeat(1_000)));

it.each<[string, string, (lab) => unknown]>([
  ['the duration has passed', 'unknownSession', ({ network }) => network.advance(121_000)],
  ['its packets exceed the size limit', 'unknownOffset', ({ servers }) => flood(servers[1].io, 'room')],
  [
    'the packets after a handover exceed the size limit',
    'missingEvents',
    async ({ cluster, servers }) => (await cluster.outcome(servers[0].close()), flood(servers[1].io, 'room')),
  ],
  [
    'later sessions exceed the size limit',
    'unknownSession',
    async ({ servers, connect }) => {
      const other = await connect(new Client(), servers[0]);
      servers[0].io.sockets.sockets.get(other.sid).data = 'x'.repeat(19_000);
      other.disconnect();
    },
  ],
  ['its server was killed', 'unknownSession', ({ servers }) => servers[0].kill()],
  ['a packet was too large to keep', 'missingEvents', ({ servers }) => servers[1].io.emit('news', 'x'.repeat(2 ** 20))],
  [
    'its server missed broadcasts',
    'missingEvents',
    async ({ cluster, network, servers }) => {
      cluster.isolate(servers[0].node);
      servers[1].io.emit('news', 1);
      network.advance(60_000);
      network.heal();
      await cluster.converge();
      network.advance(15_000);
    },
  ],
  ['it was removed from a room', 'removed', ({ servers }) => servers[1].io.in('room').socketsLeave('room')],
  ['it was disconnected', 'removed', ({ servers }) => servers[1].io.in('room').disconnectSockets()],
  ['its offset is unknown', 'unknownOffset', ({ client }) => (client.auth.offset = 'unknown')],
  ['its session id is very long', 'unknownSession', ({ client }) => (client.auth.pid = 'x'.repeat(2 ** 20))],
])('reports a client as not recovered if %s', async (_title, reason, action) => {
  const lab = await startRecoveryLab(2, { adapter: { maxRecoveryBytes: 20_000 } });
  const client = await lab.connect(new Client(), lab.servers[0]);
  client.disconnect();
  await action({ ...lab, client });
  await lab.network.run(100);
  expect(await lab.connect(client, lab.servers[1])).toMatchObject({ recovered: false, news: [] });
  expect(countsOf(lab.servers[1])).toEqual({ [reason]: 1 });
  expect(lab.servers[1].logs).toContainEqual(expect.stringContaining(`not recovered (${reason}, 1 so far)`));
});

it('does not recover across a handed-over gap on a server that has its last packet', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2, { node: { maxSendQueueBytes: 65_536 } });
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  const { io } = servers[1];
  let refused = 0;
  io.sockets.adapter.on('error', () => refused++);
  for (let i = 0; i < 200; i++) io.to('elsewhere').emit('news', 'x'.repeat(30_000));
  for (const letter of 'ab') io.to('room').emit('news', letter.repeat(30_000));
  await network.run(5_000);
  expect(refused).toBeGreaterThan(2);
  io.to('room').emit('news', 'c');
  await network.run(100);
  await cluster.outcome(servers[0].close());
  await connect(client, servers[1]);
  expect([client.recovered, client.news.map(text => text[0])]).toEqual([false, []]);
  expect(countsOf(servers[1])).toEqual({ missingEvents: 1 });
});

it('uses a session that was handed over only once', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(3);
  const client = await connect(new Client(), servers[0]);
  const copy = Object.assign(new Client(), { auth: { ...client.auth } });
  await cluster.outcome(servers[0].close());
  expect((await connect(client, servers[1])).recovered).toBe(true);
  servers[1].io.sockets.sockets.get(client.sid).conn.emit('data', '1');
  await network.run(100);
  expect((await connect(copy, servers[2])).recovered).toBe(false);
});

it.each([[[]], [['room']]])(
  'delivers a packet for %j once if the next server gets it after the client',
  async rooms => {
    const { cluster, network, servers, connect } = await startRecoveryLab(2);
    const [worker] = await cluster.add(1);
    const client = await connect(new Client(), servers[0]);
    const witness = await connect(new Client(), servers[1]);
    await network.run(100);
    network.conditions = (_from, to) => ({ loss: to.address === servers[1].node.address.address ? 1 : 0 });
    createEmitter(worker, { key: 'nestjs-gwyh' }).to(rooms).emit('news', 1);
    await network.run(5);
    client.disconnect();
    network.conditions = () => ({});
    await connect(client, servers[1]);
    expect([client.news, witness.news]).toEqual([[1], []]);
    await network.run(3_000);
    expect(witness.news).toEqual([1]);
    expect(client).toMatchObject({ recovered: true, news: [1] });
  },
);

it.each<[string, (servers) => unknown]>([
  ['socketsLeave()', ([a]) => a.io.in('room').socketsLeave('room')],
  ['disconnectSockets()', ([a]) => a.io.in('room').disconnectSockets(true)],
  ['a local call on its old server', ([a]) => a.io.local.socketsLeave('room')],
  ['a local call on its new server', ([, b]) => b.io.local.socketsLeave('room')],
  ['a lost packet', ([a]) => a.io.emit('news', 'x'.repeat(2 ** 20))],
])('does not recover a client after %s during its middleware', async (_title, action) => {
  const { network, servers, connect } = await startRecoveryLab(2, { recovery: { skipMiddlewares: false } });
  const client = await connect(new Client(), servers[0]);
  servers[1].io.use((_socket, next) => network.schedule(network.now() + 300, () => next()));
  servers[1].io.on('connection', socket => socket.emit('news', 'welcome back'));
  client.connect(servers[1]);
  await network.run(100);
  action(servers);
  await network.run(500);
  expect(client).toMatchObject({ isOpen: false, recovered: false, news: [] });
  expect(await connect(client, servers[0])).toMatchObject({ recovered: false, news: [] });
});

it('applies a removal that only the new server has got', async () => {
  disableRelays();
  const { cluster, network, servers, connect } = await startRecoveryLab(2);
  const [worker] = await cluster.add(1);
  const client = await connect(new Client(), servers[0]);
  const emitter = createEmitter(worker, { key: 'nestjs-gwyh' });
  emitter.emit('tick');
  await network.run(1_000);
  network.block(worker.address, servers[0].node.address);
  emitter.in('room').socketsLeave('room');
  await network.run(10);
  expect(servers[0].io.sockets.adapter.rooms.has('room')).toBe(true);
  await connect(client, servers[1]);
  expect(countsOf(servers[1])).toEqual({ removed: 1 });
});

it.each<[string, (io) => unknown]>([
  ['packets for others fill the log', io => flood(io, 'elsewhere')],
  ['packets that exclude it fill the log', io => flood(io.except('room'), 'room')],
  ['a packet for others is larger than the log', io => io.to('elsewhere').emit('news', 'x'.repeat(30_000))],
  ['a packet for others cannot be sent', io => io.to('elsewhere').emit('news', 'x'.repeat(2 ** 20))],
  ['a volatile packet cannot be sent', io => io.volatile.emit('large', 'x'.repeat(2 ** 20))],
  ['a question cannot be sent', io => io.serverSideEmit('large', 'x'.repeat(2 ** 20), () => {})],
])('recovers a quiet client although %s', async (_title, action) => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2, { adapter: { maxRecoveryBytes: 20_000 } });
  const client = await connect(new Client(), servers[0]);
  for (const next of [() => client.disconnect(), () => cluster.outcome(servers[0].close()), () => {}]) {
    action(servers[1].io);
    await network.run(100);
    await next();
  }
  servers[1].io.emit('news', 1);
  expect(await connect(client, servers[1])).toMatchObject({ recovered: true, news: [1] });
  expect(countsOf(servers[1])).toEqual({ recovered: 1 });
});

it('follows thousands of room changes', async () => {
  const { servers, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  const { io } = servers[0];
  const socket = io.sockets.sockets.get(client.sid);
  for (let i = 0; i < 2_100; i++) {
    client.hears = i < 1_700;
    socket[i % 2 === 0 ? 'join' : 'leave']('even');
    io.local.to('even').emit('news', i);
  }
  await connect(client, servers[1]);
  expect(client.news).toEqual(Array.from({ length: 1_050 }, (_, i) => 2 * i));
});

it('waits for a handover that is still arriving', async () => {
  const { network, servers, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  limitRate(network, 6e6);
  client.disconnect();
  servers[0].io.local.emit('news', 'x'.repeat(500_000));
  void servers[0].close();
  await network.run(300);
  await connect(client, servers[1]);
  expect([client.recovered, client.news.length]).toEqual([true, 1]);
});

it('waits a second at most for a frozen server if it has a copy of the session', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(3);
  const client = await connect(new Client(), servers[0]);
  await cluster.outcome(servers[0].close());
  servers[2].freeze(5_000);
  const startedAt = network.now();
  expect((await connect(client, servers[1])).recovered).toBe(true);
  expect(network.now() - startedAt).toBeLessThan(1_100);
});

it.each([false, true])('counts socket.data that cannot be sent, and logs it once; handover: %s', async closes => {
  const { cluster, servers, connect } = await startRecoveryLab(2);
  const clients = [await connect(new Client(), servers[0]), await connect(new Client(), servers[0])];
  for (const { data } of servers[0].io.sockets.sockets.values()) data.self = data;
  if (closes) await cluster.outcome(servers[0].close());
  for (const client of clients) await connect(client, servers[1]);
  expect(countsOf(servers[1])).toEqual({ invalidData: 2 });
  for (const { logs } of servers) expect(logs.filter(line => line.includes('socket.data'))).toHaveLength(1);
});

it.each([
  [4_000, 'later', true],
  [6_000, 'later', false],
  [6_000, 'earlier', true],
])('hands over a packet of %i bytes to a server that started %s: %s', async (bytes, start, recovered) => {
  const lab = await startRecoveryLab(start === 'later' ? 1 : 2, { adapter: { maxRecoveryBytes: 20_000 } });
  const client = await lab.connect(new Client(), lab.servers[0]);
  client.disconnect();
  lab.servers[0].io.emit('news', 'x'.repeat(bytes));
  lab.network.advance(60_000);
  const next = lab.servers[1] ?? (await lab.addServer());
  await lab.cluster.converge();
  await lab.cluster.outcome(lab.servers[0].close());
  await lab.connect(client, next);
  expect([client.recovered, client.news.length]).toEqual([recovered, Number(recovered)]);
});

it.each([
  [3_000, false, true],
  [7_000, false, false],
  [7_000, true, true],
])('keeps a replay for the duration: after %i ms, heard %s, recovered %s', async (ms, hears, recovered) => {
  const { network, servers, connect } = await startRecoveryLab(2, { recovery: { maxDisconnectionDuration: 5_000 } });
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  servers[0].io.local.emit('news', 1);
  client.connect(servers[1]);
  client.hears = hears;
  await network.run(ms);
  expect(await connect(client, servers[1])).toMatchObject({ recovered, news: recovered ? [1] : [] });
});

it('keeps a client connected when the middleware of its earlier attempt ends', async () => {
  const { network, servers, connect } = await startRecoveryLab(1, { recovery: { skipMiddlewares: false } });
  const client = await connect(new Client(), servers[0]);
  const delaysMs = [500, 10];
  servers[0].io.use((_socket, next) => network.schedule(network.now() + delaysMs.shift(), () => next()));
  client.connect(servers[0]);
  await network.run(100);
  await connect(client, servers[0]);
  await network.run(1_000);
  servers[0].io.to('room').emit('news', 1);
  expect(client).toMatchObject({ recovered: true, news: [1] });
});

/** A client has just moved to the second server, and the first does not know yet. */
async function startWithOutdatedCopy() {
  const lab = await startRecoveryLab(2);
  const client = await lab.connect(new Client(), lab.servers[0]);
  lab.network.conditions = () => ({ latencyMs: 50 });
  await lab.connect(client, lab.servers[1]);
  return { ...lab, client, socket: lab.servers[1].io.sockets.sockets.get(client.sid) };
}

it('prefers the latest state of a session to an outdated copy', async () => {
  const { servers, connect, client, socket } = await startWithOutdatedCopy();
  socket.leave('room');
  expect((await connect(client, servers[0])).recovered).toBe(true);
  expect(servers[0].io.sockets.sockets.get(client.sid).rooms).toEqual(new Set([client.sid]));
});

it('does not revive an ended session from an outdated handover', async () => {
  const { cluster, servers, connect, client, socket } = await startWithOutdatedCopy();
  socket.disconnect();
  await cluster.outcome(servers[0].close());
  expect((await connect(client, servers[1])).recovered).toBe(false);
});

/** A client returns to the second server, which has got its session and is asking the first for a packet. */
async function startFetchingPackets(options = {}) {
  const lab = await startRecoveryLab(3, options);
  const { network, servers } = lab;
  const client = await lab.connect(new Client(), servers[0]);
  client.disconnect();
  servers[0].io.local.emit('news', 1);
  await network.run(1_000);
  network.conditions = () => ({ latencyMs: 50 });
  client.connect(servers[1]);
  await network.run(125);
  expect(client.isConnected).toBe(false);
  return { ...lab, client };
}

it.each<[string, string, unknown[], (servers) => unknown]>([
  ['the holder closes', 'recovered', [1], ([a]) => void a.close()],
  ['a third server freezes', 'recovered', [1], ([, , c]) => c.freeze(10_000)],
  ['another packet is sent', 'recovered', [1, 2], ([, b]) => b.io.emit('news', 2)],
  ['the holder is killed', 'missingEvents', [], ([a]) => a.kill()],
  ['the holder evicts it', 'missingEvents', [], ([a]) => flood(a.io.local, 'elsewhere')],
  ['the client is removed from its room', 'removed', [], ([, b]) => b.io.socketsLeave('room')],
])('while a missed packet is fetched, %s: %s', async (_title, outcome, news, action) => {
  const { network, servers, client } = await startFetchingPackets({ adapter: { maxRecoveryBytes: 20_000 } });
  action(servers);
  await network.run(outcome === 'recovered' ? 500 : 5_000);
  expect(client).toMatchObject({ isConnected: true, news });
  expect(countsOf(servers[1])).toEqual({ [outcome]: 1 });
});

it('passes on packets that it has only from a handover or a fetch', async () => {
  const { cluster, network, servers, addServer, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  const news = [...'abc'].map(letter => letter.repeat(400_000));
  for (const text of news) servers[0].io.local.emit('news', text);
  await cluster.outcome(servers[0].close());
  const [third, fourth] = [await addServer(), await addServer()];
  await cluster.converge();
  client.connect(third);
  client.hears = false;
  await network.run(3_000);
  expect(countsOf(third)).toEqual({ recovered: 1 });
  await connect(client, fourth);
  expect(client.news).toEqual(news);
});
