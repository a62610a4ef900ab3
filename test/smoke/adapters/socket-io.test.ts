import { describe, expect, it } from 'vitest';
import { createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';

/** Two servers, and a client of the first. */
async function startWithClient(options = {}) {
  const lab = await startRecoveryLab(2, options);
  const client = await lab.connect(new Client(), lab.servers[0]);
  return { ...lab, client, first: lab.servers[0], second: lab.servers[1] };
}

const socketOf = ({ io }, { sid }) => io.sockets.sockets.get(sid);
const outcomesOf = ({ io }) => Object.entries(io.sockets.adapter.recoveryStats()).filter(([, count]) => count > 0);
const flood = ({ second }) => Array.from({ length: 30 }, () => second.io.emit('news', 'x'.repeat(1_000)));

describe('a server', () => {
  it("lists, moves and disconnects another server's clients", async () => {
    const { cluster, client, first, second } = await startWithClient({ recovery: false });
    const { io } = second;
    io.in('room').socketsJoin('admins');
    io.in('admins').socketsLeave('room');
    expect(await cluster.outcome(io.in('admins').fetchSockets())).toMatchObject([
      { id: client.sid, rooms: new Set([client.sid, 'admins']), data: { since: new Date(5) } },
    ]);
    expect(await cluster.outcome(io.local.fetchSockets())).toEqual([]);
    expect(await cluster.outcome(io.in('room').fetchSockets())).toEqual([]);
    expect(await cluster.outcome(io.sockets.adapter.allRooms())).toEqual(new Set([client.sid, 'admins']));
    io.in('admins').disconnectSockets();
    await cluster.pass(100);
    expect([client.isConnected, first.io.sockets.sockets.size]).toEqual([false, 0]);
  });

  it('collects the answers of the others, and names one that stays silent', async () => {
    const { cluster, servers } = await startRecoveryLab(3, { recovery: false, adapter: { requestsTimeout: 500 } });
    servers.forEach(({ io }, i) => io.on('who', (silent, answer) => i === silent || answer(i)));
    expect((await cluster.outcome(servers[0].io.serverSideEmitWithAck('who', -1))).sort()).toEqual([1, 2]);
    expect(await cluster.outcome(servers[0].io.serverSideEmitWithAck('who', 2))).toMatchObject({
      name: 'GwyhTimeoutError',
      message: expect.stringContaining(servers[2].node.id),
      responses: [1],
    });
  });

  it('reaches only the clients that an emitter selects', async () => {
    const { cluster, client, first, second, connect } = await startWithClient({ recovery: false });
    const other = await connect(new Client(), second);
    const tenant = await connect(new Client('/tenant-1'), first);
    const [worker] = await cluster.add(1);
    const emitter = createEmitter(worker, { key: 'nestjs-gwyh' });
    emitter.to('room').emit('news', 'both');
    emitter.except(client.sid).emit('news', 'other');
    emitter.of('tenant-1').emit('news', 'tenant');
    emitter.in(client.sid).socketsJoin('admins');
    emitter.in(other.sid).socketsLeave('room');
    emitter.to('admins').to('room').emit('news', 'admin');
    await cluster.pass(100);
    expect([client.news, other.news, tenant.news]).toEqual([['both', 'admin'], ['both', 'other'], ['tenant']]);
    const heard = [];
    second.io.on('reload', version => heard.push(version));
    emitter.serverSideEmit('reload', 2);
    emitter.in('admins').disconnectSockets();
    await cluster.pass(100);
    expect([heard, client.isConnected, other.isConnected]).toEqual([[2], false, true]);
    expect(() => emitter.emit('disconnect')).toThrow('socket.io reserves it');
    expect(() => emitter.emit('news', () => {})).toThrow('no acknowledgements');
  });
});

describe('connection state recovery', () => {
  it.each([
    { title: 'its own server', target: 0, closes: false },
    { title: 'another server', target: 1, closes: false },
    { title: 'another server, after its own has closed', target: 1, closes: true },
  ])('gives a client its id, rooms, data and missed events on $title', async ({ target, closes }) => {
    // The session does not fit into one message.
    const lab = await startWithClient({ node: { maxMessageBytes: 1_024 } });
    const { cluster, client, first, second } = lab;
    const { sid } = client;
    const long = ['x', 'y', 'z'].map(letter => letter.repeat(600));
    first.io.emit('news', 'heard');
    client.hears = false;
    first.io.to('admins').emit('news', 'before it joined');
    socketOf(first, client).join('admins');
    for (const text of long) first.io.local.to('admins').emit('news', text);
    first.io.except('room').emit('news', 'for the others');
    first.io.volatile.emit('news', 'volatile');
    first.io.of('/tenant-1').emit('news', 'for a tenant');
    client.disconnect();
    await (closes ? cluster.outcome(first.close()) : cluster.pass(100));
    second.io.to('room').emit('news', 'away');
    await cluster.pass(2_000);

    const server = lab.servers[target];
    await lab.connect(client, server);
    second.io.to(sid).emit('news', 'back');
    await cluster.pass(100);
    expect(client).toMatchObject({ recovered: true, sid, news: ['heard', ...long, 'away', 'back'] });
    expect(socketOf(server, client)).toMatchObject({
      rooms: new Set([sid, 'room', 'admins']),
      data: { since: new Date(5) },
    });
    expect(outcomesOf(server)).toEqual([['recovered', 1]]);
  });

  it('replays the events from before a server started, also when the client misses the replay', async () => {
    const { cluster, client, first, second, addServer, connect } = await startWithClient();
    client.disconnect();
    for (const n of [1, 2, 3]) second.io.emit('news', n);
    await cluster.pass(100);
    const newcomer = await addServer();
    await cluster.converge();
    const { offset } = client.auth;
    expect(await connect(client, newcomer)).toMatchObject({ recovered: true, news: [1, 2, 3] });
    client.disconnect();
    client.auth.offset = offset;
    client.news.length = 0;
    expect(await connect(client, first)).toMatchObject({ recovered: true, news: [1, 2, 3] });
  });

  it('takes over a connection that its server still believes to be open', async () => {
    const { client, first, second, connect } = await startWithClient();
    client.hears = false;
    first.io.emit('news', 1);
    expect(await connect(client, second)).toMatchObject({ recovered: true, news: [1] });
    expect(first.io.sockets.sockets.size).toBe(0);
  });

  it('does not repeat an event that reaches the next server after the client', async () => {
    const { cluster, network, client, second, connect } = await startWithClient();
    const witness = await connect(new Client(), second);
    const [worker] = await cluster.add(1);
    network.conditions = (_from, to) => ({ loss: Number(to.address === second.endpoint.address) });
    createEmitter(worker, { key: 'nestjs-gwyh' }).to('room').emit('news', 1);
    await network.run(5);
    client.disconnect();
    network.conditions = () => ({});
    await connect(client, second);
    expect([client.news, witness.news]).toEqual([[1], []]);
    await cluster.pass(3_000);
    expect([client.recovered, client.news, witness.news]).toEqual([true, [1], [1]]);
  });

  it('keeps a session for maxDisconnectionDuration, however old its last event is', async () => {
    const lab = await startWithClient({ recovery: { maxDisconnectionDuration: 5_000 } });
    const { network, client, second, connect } = lab;
    second.io.to('elsewhere').emit('news', 'for others');
    network.advance(12_000);
    client.disconnect();
    second.io.emit('news', 1);
    network.advance(4_000);
    expect(await connect(client, second)).toMatchObject({ recovered: true, news: [1] });
    client.disconnect();
    network.advance(6_000);
    expect((await connect(client, second)).recovered).toBe(false);
  });

  it('gives a session that was handed over to only one server', async () => {
    const { cluster, servers, connect } = await startRecoveryLab(3);
    const client = await connect(new Client(), servers[0]);
    const twin = Object.assign(new Client(), { auth: { ...client.auth } });
    await cluster.outcome(servers[0].close());
    expect((await connect(client, servers[1])).recovered).toBe(true);
    socketOf(servers[1], client).disconnect();
    await cluster.pass(100);
    expect((await connect(twin, servers[2])).recovered).toBe(false);
  });

  it.each([
    ['unknownSession', 'its server has crashed', ({ first }) => first.kill()],
    ['unknownOffset', 'later events have exceeded maxRecoveryBytes', flood],
    ['missingEvents', 'an event was too large to keep', ({ second }) => second.io.emit('news', 'x'.repeat(15_000))],
    ['removed', 'it was taken out of a room', ({ second }) => second.io.in('room').socketsLeave('room')],
  ])('replays nothing, and counts and logs %s, if %s', async (reason, _title, meanwhile) => {
    const lab = await startWithClient({ adapter: { maxRecoveryBytes: 20_000 } });
    const { cluster, client, second, connect } = lab;
    client.disconnect();
    second.io.emit('news', 1);
    meanwhile(lab);
    await cluster.pass(100);
    expect(await connect(client, second)).toMatchObject({ recovered: false, news: [] });
    expect(outcomesOf(second)).toEqual([[reason, 1]]);
    expect(second.logs).toContainEqual(expect.stringContaining(`not recovered (${reason}, 1 so far)`));
  });
});
