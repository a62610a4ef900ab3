// Needs redis-server on the PATH.
import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { io as connectClient } from 'socket.io-client';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { Worker } from '../../support/processes/worker.js';
import { startRedis } from './fixtures/redis-server.js';

const POLL = { timeout: 30_000, interval: 10 };
const cleanups = [];
const clients = [];
let servers = [];

/** `run(action, argument)` calls `action(io, argument, state)` in the server's process. */
async function startServer(options) {
  const worker = Worker.start(new URL('fixtures/socket-io-server.mjs', import.meta.url));
  cleanups.push(() => worker.kill());
  const address = await worker.ask('start', { ...options, peers: servers.map(({ peer }) => peer) });
  return { ...address, worker, run: (action, argument?) => worker.ask('run', String(action), argument) };
}

function useServers(getOptions) {
  beforeAll(async () => {
    const options = await getOptions();
    servers = [];
    servers.push(await startServer(options));
    servers.push(...(await Promise.all([startServer(options), startServer(options)])));
    for (const server of servers) await until(() => server.run(io => io.sockets.adapter.serverCount()), 3);
  });
  afterEach(async () => {
    for (const { socket } of clients.splice(0)) socket.disconnect();
    for (const server of servers) await until(() => server.run(io => io.engine.clientsCount), 0);
  });
  afterAll(() => Promise.all(cleanups.splice(0).map(cleanup => cleanup())));
}

async function until(read, expected) {
  const deadline = performance.now() + POLL.timeout;
  while ((await read()) !== expected && performance.now() < deadline) await delay(POLL.interval);
  expect(await read()).toBe(expected);
}

/** A client that records the arguments of `news`, and acknowledges with its name. */
async function connect(server, name, { rooms = [], namespace = '', acknowledges = true } = {}) {
  const options = { transports: ['websocket'], forceNew: true, reconnection: false, auth: { name, rooms } };
  const client = { socket: connectClient(server.url + namespace, options), news: [], flushes: 0 };
  clients.push(client);
  client.socket.on('flush', () => client.flushes++);
  client.socket.on('news', (...args) => {
    const acknowledge = typeof args.at(-1) === 'function' ? args.pop() : undefined;
    client.news.push(...args);
    if (acknowledges) acknowledge?.(name);
  });
  await new Promise((resolve, reject) => client.socket.once('connect', resolve).once('connect_error', reject));
  return client;
}

/** Clients `a`, `b` and `c`, one per server, in these rooms. */
const connectThree = (...rooms) => Promise.all(servers.map((each, i) => connect(each, 'abc'[i], { rooms: rooms[i] })));

/** What each client has received, once everything that the first server has sent so far has arrived. */
async function newsOf(receivers) {
  const before = receivers.map(({ flushes }) => flushes);
  await servers[0].run(io => io.emit('flush'));
  await until(() => receivers.every(({ flushes }, i) => flushes > before[i]), true);
  return receivers.map(({ news }) => news);
}

const namesIn = (server, room = []) =>
  server.run(async (io, rooms) => (await io.in(rooms).fetchSockets()).map(({ data }) => data.name).sort(), room);

const askAll = (server, ms) =>
  server.run(
    (io, timeout) =>
      io
        .timeout(timeout)
        .emitWithAck('news', 'question')
        .then(
          responses => ({ responses: responses.sort() }),
          error => ({ error: error.message, responses: error.responses.sort() }),
        ),
    ms,
  );

/** Emits the numbers below `count`, a few per millisecond, with 0 to 40 kB each. Every 50th asks for acknowledgements. */
const emitNumbers = (server, count) =>
  server.run(async (io, total) => {
    for (let n = 0; n < total; n++) {
      const message = { n, padding: n % 40 === 0 ? Buffer.alloc(40_000) : 'x'.repeat([0, 2_000, 50, 0, 6_000][n % 5]) };
      if (n % 50 === 25) io.timeout(30_000).emit('news', message, () => undefined);
      else io.emit('news', message);
      if (n % 2 === 0) await new Promise(resolve => setTimeout(resolve, 1));
    }
  }, count);

const faultsOf = server => server.run((_io, _argument, { dropped, errors }) => ({ dropped, errors }));

const numbers = count => Array.from({ length: count }, (_, n) => n);

describe.each([
  ['the Redis adapter', async () => ({ redis: await startRedis(stop => cleanups.push(stop)) })],
  ['the gwyh adapter at 5 % loss', () => ({ loss: 0.05 })],
])('%s', (title, getOptions) => {
  useServers(getOptions);

  it('broadcasts to every client once', async () => {
    const all = await connectThree();
    await servers[0].run(io => io.emit('news', 1, 'two', { at: new Date(0), list: [null, 1.5] }));
    expect(await newsOf(all)).toEqual(Array(3).fill([1, 'two', { at: '1970-01-01T00:00:00.000Z', list: [null, 1.5] }]));
  });

  it('applies rooms, exclusions, socket ids and the local flag', async () => {
    const all = await connectThree(['red'], ['red', 'blue'], ['blue']);
    await servers[0].run((io, id) => {
      io.to('red').emit('news', 'red');
      io.to(['red', 'blue']).emit('news', 'either');
      io.to('blue').except('red').emit('news', 'only blue');
      io.to(id).emit('news', 'private');
      io.local.emit('news', 'local');
    }, all[1].socket.id);
    expect(await newsOf(all)).toEqual([
      ['red', 'either', 'local'],
      ['red', 'either', 'private'],
      ['either', 'only blue'],
    ]);
  });

  it('leaves out the sender of socket.broadcast', async () => {
    const all = await connectThree();
    all[0].socket.emit('shout', 'hello');
    await until(() => all[2].news.length, 1);
    expect(await newsOf(all)).toEqual([[], ['hello'], ['hello']]);
  });

  it('carries binary data', async () => {
    const all = await connectThree();
    await servers[0].run(io => io.emit('news', Buffer.from([1, 2]), { nested: [Uint8Array.of(3, 4).buffer] }));
    expect(await newsOf(all)).toEqual(Array(3).fill([Buffer.from([1, 2]), { nested: [Buffer.from([3, 4])] }]));
  });

  it('keeps apart dynamic namespaces with long names, and does not wait for a server without one', async () => {
    const [one, two] = [1, 2].map(n => `/tenant-${'x'.repeat(2_000)}-${n}`);
    const a = await connect(servers[0], 'a', { namespace: one });
    const b = await connect(servers[1], 'b', { namespace: one });
    const c = await connect(servers[2], 'c', { namespace: two });
    const count = () => servers[0].run(async (io, name) => (await io.of(name).fetchSockets()).length, one);
    await until(count, 2);
    const acks = await servers[0].run((io, name) => io.of(name).timeout(20_000).emitWithAck('news', 'one'), one);
    expect(acks.sort()).toEqual(['a', 'b']);
    expect([a.news, b.news, c.news]).toEqual([['one'], ['one'], []]);
  });

  it('collects the acknowledgements of all clients', async () => {
    await Promise.all([connectThree(), connect(servers[2], 'd')]);
    expect(await askAll(servers[0], 20_000)).toEqual({ responses: ['a', 'b', 'c', 'd'] });
    expect(await servers[0].run(io => io.to('nobody').timeout(20_000).emitWithAck('news'))).toEqual([]);
  });

  it('times out with the other responses if a client does not acknowledge', async () => {
    await Promise.all([connectThree(), connect(servers[2], 'd', { acknowledges: false })]);
    expect(await askAll(servers[0], 2_500)).toEqual({ error: 'operation has timed out', responses: ['a', 'b', 'c'] });
  });

  it('fetches sockets with their details, and acts on a remote one', async () => {
    const all = await connectThree(['red'], [], ['red']);
    expect(await namesIn(servers[1])).toEqual(['a', 'b', 'c']);
    expect(await namesIn(servers[1], 'red')).toEqual(['a', 'c']);
    const { id } = all[2].socket;
    const details = await servers[0].run(async (io, socketId) => {
      const [socket] = await io.in(socketId).fetchSockets();
      const response = await socket.timeout(20_000).emitWithAck('news', 'you');
      return { id: socket.id, rooms: [...socket.rooms], auth: socket.handshake.auth, response };
    }, id);
    expect(details).toEqual({ id, rooms: [id, 'red'], auth: { name: 'c', rooms: ['red'] }, response: 'c' });
    expect(await servers[0].run(async io => (await io.local.fetchSockets()).length)).toBe(1);
  });

  it('fetches more socket data than fits in one message', async () => {
    await Promise.all(numbers(12).map(n => connect(servers[1], `${n}`)));
    await servers[1].run(io => io.sockets.sockets.forEach(({ data }) => (data.notes = 'x'.repeat(100_000))));
    const lengths = await servers[0].run(async io =>
      (await io.timeout(25_000).fetchSockets()).map(({ data }) => data.notes.length),
    );
    expect(lengths).toEqual(Array(12).fill(100_000));
  });

  it('joins and leaves rooms, in order with a later fetchSockets()', async () => {
    await connectThree(['red'], ['red'], []);
    const names = await servers[2].run(async io => {
      io.in('red').socketsJoin(['green', 'blue']);
      io.socketsLeave('blue');
      return Promise.all(['green', 'blue'].map(async room => (await io.in(room).fetchSockets()).length));
    });
    expect(names).toEqual([2, 0]);
    const rooms = await servers[2].run(io => io.sockets.adapter.allRooms());
    expect(rooms).toEqual(new Set(['red', 'green', ...clients.map(({ socket }) => socket.id)]));
  });

  it('disconnects sockets after their last message', async () => {
    const all = await connectThree([], ['banned'], ['banned']);
    await servers[0].run(io => {
      io.to('banned').emit('news', 'bye');
      io.in('banned').disconnectSockets();
    });
    await expect.poll(() => all.map(({ socket }) => socket.connected), POLL).toEqual([true, false, false]);
    expect(all.map(({ news }) => news)).toEqual([[], ['bye'], ['bye']]);
  });

  it('emits to the other servers, with and without acknowledgements', async () => {
    for (const [i, server] of servers.entries()) {
      await server.run((io, factor) => {
        let sum = 0;
        io.on('add', n => (sum += n)).on('total', acknowledge => acknowledge(sum * factor));
      }, i + 1);
    }
    const totals = await servers[0].run(io => (io.serverSideEmit('add', 5), io.serverSideEmitWithAck('total')));
    expect(totals.sort()).toEqual([10, 15]);
  });

  it("delivers one server's messages of mixed sizes in order", async () => {
    const all = await connectThree();
    const isLossy = title.includes('loss');
    // A busy machine packs the messages into fewer datagrams, and so needs more rounds for the same loss.
    for (let round = 0; round < 10; round++) {
      await emitNumbers(servers[0], 2_500);
      for (const news of await newsOf(all)) expect(news.splice(0).map(({ n }) => n)).toEqual(numbers(2_500));
      if (!isLossy || (await faultsOf(servers[1])).dropped > 50) break;
    }
    const { dropped, errors } = await faultsOf(servers[1]);
    expect({ hasLoss: dropped > 50, errors }).toEqual({ hasLoss: isLossy, errors: [] });
  });
});

describe('the gwyh adapter at 5 % loss, while instances come and go', () => {
  useServers(() => ({ loss: 0.05 }));

  it('gives a new instance all sockets in its first fetchSockets()', async () => {
    await connectThree();
    servers.push(await startServer({ loss: 0.05 }));
    expect(await namesIn(servers[3])).toEqual(['a', 'b', 'c']);
  });

  it('keeps the order and fails no call while an instance is killed', async () => {
    const all = await Promise.all(servers.map((server, i) => connect(server, 'abcd'[i])));
    const emitting = emitNumbers(servers[0], 2_000);
    await until(() => all[2].news.length > 200, true);
    await servers.splice(2, 1)[0].worker.kill();
    all.splice(2, 1);
    const calls = Promise.all([namesIn(servers[1]), namesIn(servers[2])]);
    await emitting;
    for (const news of await newsOf(all)) expect(news.map(({ n }) => n)).toEqual(numbers(2_000));
    expect(await calls).toEqual(Array(2).fill(['a', 'b', 'd']));
    await until(() => servers[0].run(io => io.sockets.adapter.serverCount()), 3);
    expect(await askAll(servers[0], 4_000)).toEqual({ responses: ['a', 'b', 'd'] });
  });
});

describe('the gwyh adapter with unusual messages', () => {
  useServers(() => ({}));

  it('gives remote clients the same values as local ones', async () => {
    const all = await connectThree();
    await servers[0].run(io => {
      const error = Object.assign(new Error('secret'), { code: 7 });
      io.emit(
        'news',
        error,
        /a/,
        new Map([[1, 2]]),
        new Uint16Array([1, 2]).subarray(1),
        { save() {} },
        undefined,
        NaN,
      );
    });
    const expected = [{ code: 7 }, {}, {}, Buffer.from([2, 0]), {}, null, null];
    expect(await newsOf(all)).toEqual(Array(3).fill(expected));
  });

  it('logs a message above the size limit, and delivers it to local clients only', async () => {
    const all = await connectThree();
    await servers[0].run(io => io.emit('news', 'x'.repeat(1_100_000)));
    expect((await newsOf(all)).map(({ length }) => length)).toEqual([1, 0, 0]);
    expect(await servers[0].run((_io, _argument, { errors }) => errors)).toEqual([
      expect.stringMatching(/^emit\("news"\) in namespace "\/" failed .* limit is 1048576.* raise "maxMessageBytes"/),
    ]);
  });

  it('writes a burst of broadcasts to a client with few system calls', async () => {
    const client = await connect(servers[1], 'b');
    await servers[1].run((io, _argument, state) => {
      const [{ request }] = io.sockets.sockets.values();
      const writev = request.socket['_writev'];
      state.largestWrite = 0;
      request.socket['_writev'] = function (chunks, callback) {
        state.largestWrite = Math.max(state.largestWrite, chunks.length);
        writev.call(this, chunks, callback);
      };
    });
    await servers[0].run(io => Array.from({ length: 200 }, (_, n) => io.emit('news', n)));
    expect(await newsOf([client])).toEqual([numbers(200)]);
    // Without batching, each write has the two parts of one frame.
    expect(await servers[1].run((_io, _argument, state) => state.largestWrite)).toBeGreaterThan(10);
  });

  it('applies the operations of an emitter', async () => {
    const all = await connectThree(['red'], ['red', 'blue'], ['blue']);
    const tenant = await connect(servers[1], 't', { namespace: '/tenant-1' });
    await servers[0].run((_io, _argument, { createEmitter, node }) => {
      const emitter = createEmitter(node, { key: node.instance.service });
      emitter.to('red').except('blue').compress(false).emit('news', 'only red');
      emitter.in('blue').socketsJoin('green');
      emitter.in('red').socketsLeave(['green']);
      emitter.to('green').emit('news', 'green');
      emitter.of('tenant-1').volatile.emit('news', 'tenant');
      emitter.of('/tenant-1').disconnectSockets();
    });
    expect(await newsOf(all)).toEqual([['only red'], [], ['green']]);
    await until(() => tenant.socket.connected, false);
    expect(tenant.news).toEqual(['tenant']);
  });

  it('stops waiting for the acknowledgements of a closed server', async () => {
    await connect(servers[0], 'a');
    const closing = await startServer({});
    const silent = await connect(closing, 'd', { acknowledges: false });
    await until(() => servers[0].run(io => io.sockets.adapter.serverCount()), 4);
    const asking = askAll(servers[0], 20_000);
    await until(() => silent.news.length, 1);
    await closing.run(io => io.close());
    expect(await asking).toEqual({ responses: ['a'] });
  });

  it('completes a local broadcast with acknowledgements', async () => {
    await connectThree();
    expect(await servers[0].run(io => io.local.timeout(20_000).emitWithAck('news'))).toEqual(['a']);
  });

  it('names the value when socket data cannot be sent', async () => {
    await connectThree();
    await servers[1].run(io => io.sockets.sockets.forEach(({ data }) => (data.self = data)));
    await expect(namesIn(servers[0])).rejects.toThrow(/"fetchSockets" to node \w+ failed: .*data\.self is a circular/);
  });
});

/** A load balancer. While it is cut, it passes nothing on, and the server does not learn that its client has gone. */
async function startProxy(server) {
  const proxy = { server, url: '', cut() {} };
  const listener = createServer(front => {
    if (proxy.server === undefined) return void front.destroy();
    const back = createConnection(new URL(proxy.server.url).port, '127.0.0.1');
    for (const socket of [front, back]) cleanups.push(() => socket.destroy());
    for (const socket of [front, back]) socket.on('error', () => undefined);
    front.pipe(back).pipe(front);
    proxy.cut = () => {
      proxy.server = undefined;
      front.unpipe(back);
      back.unpipe(front).resume();
      front.destroy();
    };
  }).listen(0, '127.0.0.1');
  cleanups.push(() => listener.close());
  await once(listener, 'listening');
  return Object.assign(proxy, { url: `http://127.0.0.1:${listener.address().port}` });
}

describe('connection state recovery at 5 % loss', () => {
  const options = { loss: 0.05, server: { connectionStateRecovery: {} } };
  useServers(() => options);

  it.each([
    ['stays up', false],
    ['shuts down', true],
  ])('a client that is cut off for 5 s continues on another process while its server %s', async (_title, closes) => {
    const first = await startServer(options);
    await first.run((_io, _argument, { node }) => node.ready());
    const proxy = await startProxy(first);
    const socket = connectClient(proxy.url, {
      transports: ['websocket'],
      reconnectionDelayMax: 500,
      auth: { name: 'a', rooms: ['red'] },
    });
    clients.push({ socket });
    const news = [[], [], []];
    socket.on('news', (sender, n) => news[sender].push(n));
    await once(socket, 'connect');
    const { id } = socket;
    const emitting = servers.map((server, i) =>
      server.run(async (io, sender) => {
        for (let n = 0; n < 800; n++) {
          io.to('red').emit('news', sender, n);
          io.to('blue').emit('news', sender, 'for others');
          await new Promise(resolve => setTimeout(resolve, 10));
        }
      }, i),
    );
    await until(() => news[0].length > 50, true);
    proxy.cut();
    const away = delay(5_000);
    if (closes) {
      await delay(1_000);
      // The promise of io.close() would wait 30 s for the dead connection.
      await first.run((io, _argument, { node }) => (void io.close(), node.close()));
      await first.worker.kill();
    }
    await away;
    proxy.server = servers[1];
    await until(() => socket.connected, true);
    expect({ id: socket.id, recovered: socket.recovered }).toEqual({ id, recovered: true });
    await Promise.all(emitting);
    await until(() => news.every(each => each.includes(799)), true);
    expect(news).toEqual(Array(3).fill(numbers(800)));
    expect(await namesIn(servers[0], 'red')).toEqual(['a']);
  });
});
