import { expect, it, vi } from 'vitest';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';

it.each([
  ['fetchSockets', io => io.fetchSockets()],
  ['emitWithAck', io => io.timeout(100).emitWithAck('news', 'unanswered')],
  ['serverSideEmitWithAck', io => io.serverSideEmitWithAck('who')],
])('%s() neither ends the session of an absent client, nor is replayed to it', async (_name, call) => {
  const { cluster, servers, connect } = await startRecoveryLab(2);
  const client = await connect(new Client(), servers[0]);
  client.disconnect();
  servers[0].io.on('who', answer => answer());
  expect(await cluster.outcome(call(servers[1].io))).toBeInstanceOf(Array);
  expect(await connect(client, servers[0])).toMatchObject({ recovered: true, news: [] });
});

it.each([
  ['room', false],
  ['another room', true],
])('after a local removal from %j, the copy of a session on another server is valid: %s', async (room, recovered) => {
  const { cluster, servers, connect } = await startRecoveryLab(2, { recovery: { skipMiddlewares: false } });
  const [first, second] = servers;
  const client = await connect(new Client(), first);
  client.disconnect();
  // A refused attempt leaves a copy on the second server.
  const refusals = [new Error('Try again.')];
  second.io.use((_socket, next) => next(refusals.pop()));
  client.connect(second);
  await cluster.pass(200);
  expect([refusals, client.isConnected]).toEqual([[], false]);
  first.io.local.in(room).socketsLeave(room);
  await cluster.pass(100);
  first.kill();
  expect((await connect(client, second)).recovered).toBe(recovered);
});

it('a server that has closed asks no member that joins later', async () => {
  const { cluster, servers, addServer } = await startRecoveryLab(1);
  await cluster.outcome(servers[0].io.close());
  const findMembers = vi.spyOn(servers[0].node, 'findMembers');
  await addServer();
  await cluster.converge();
  expect(findMembers).not.toHaveBeenCalled();
});

it('a client is not recovered if its server lacks an event that the next one has evicted', async () => {
  const { cluster, network, servers, connect } = await startRecoveryLab(2, { adapter: { maxRecoveryBytes: 20_000 } });
  const [first, second] = servers;
  const client = await connect(new Client(), first);
  second.io.emit('news', 'heard');
  await cluster.pass(100);
  client.disconnect();
  // The first server never gets the next events, and hands its sessions over without them.
  network.block(second.endpoint, first.endpoint);
  second.io.emit('news', 'missed');
  for (let i = 0; i < 30; i++) second.io.to('elsewhere').emit('news', 'x'.repeat(1_000));
  await cluster.outcome(first.close());
  expect(await connect(client, second)).toMatchObject({ recovered: false, news: ['heard'] });
  expect(second.io.sockets.adapter.recoveryStats().missingEvents).toBe(1);
});
