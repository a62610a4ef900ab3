import { expect, it } from 'vitest';
import { createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';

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

it('recovers a packet that its server did not get during an outage, or says that it cannot', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  cluster.isolate(servers[0].node);
  servers[1].io.emit('news', 1);
  network.advance(70_000);
  network.heal();
  await cluster.converge();
  await connect(client, servers[1]);
  expect(client.news).toEqual(client.recovered ? [1] : []);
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

const flood = (io, room: string) => Array.from({ length: 30 }, () => io.to(room).emit('news', 'x'.repeat(1_000)));

it.each<[string, (lab) => unknown]>([
  ['the duration has passed', ({ network }) => network.advance(121_000)],
  ['its packets exceed the size limit', ({ servers }) => flood(servers[1].io, 'room')],
  [
    'the packets after a handover exceed the size limit',
    async ({ cluster, servers }) => (await cluster.outcome(servers[0].close()), flood(servers[1].io, 'room')),
  ],
  [
    'later sessions exceed the size limit',
    async ({ servers, connect }) => {
      const other = await connect(new Client(), servers[0]);
      servers[0].io.sockets.sockets.get(other.sid).data = 'x'.repeat(19_000);
      other.disconnect();
    },
  ],
  ['its server was killed', ({ servers }) => servers[0].kill()],
  ['a packet was too large to keep', ({ servers }) => servers[1].io.emit('news', 'x'.repeat(2 ** 20))],
  [
    'its server missed broadcasts',
    async ({ cluster, network, servers }) => {
      cluster.isolate(servers[0].node);
      servers[1].io.emit('news', 1);
      network.advance(60_000);
      network.heal();
      await cluster.converge();
      network.advance(15_000);
    },
  ],
  ['it was removed from a room', ({ servers }) => servers[1].io.in('room').socketsLeave('room')],
  ['it was disconnected', ({ servers }) => servers[1].io.in('room').disconnectSockets()],
  ['its offset is unknown', ({ client }) => (client.auth.offset = 'unknown')],
  ['its session id is very long', ({ client }) => (client.auth.pid = 'x'.repeat(2 ** 20))],
])('reports a client as not recovered if %s', async (_title, action) => {
  const lab = await startRecoveryLab(2, { adapter: { maxRecoveryBytes: 20_000 } });
  const client = await lab.connect(new Client(), lab.servers[0]);
  client.disconnect();
  await action({ ...lab, client });
  await lab.network.run(100);
  expect(await lab.connect(client, lab.servers[1])).toMatchObject({ recovered: false, news: [] });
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

it('delivers a packet once if the next server gets it after the client', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2);
  const [worker] = await cluster.add(1);
  const client = await connect(new Client(), servers[0]);
  const witness = await connect(new Client(), servers[1]);
  await network.run(100);
  network.conditions = (_from, to) => ({ loss: to.address === servers[1].node.address.address ? 1 : 0 });
  createEmitter(worker).emit('news', 1);
  await network.run(5);
  client.disconnect();
  network.conditions = () => ({});
  await connect(client, servers[1]);
  expect([client.news, witness.news]).toEqual([[1], []]);
  await network.run(3_000);
  expect(witness.news).toEqual([1]);
  expect(client).toMatchObject({ recovered: true, news: [1] });
});
