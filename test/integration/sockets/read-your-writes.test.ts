import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { LOOP_SENDS } from '../../../lib/runtime/messaging/pump/send-barrier.js';
import { LoopbackCluster, pause, SOCKETS, until } from '../../support/nodes/loopback-cluster.js';

const block = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

/** There a single call takes longer than `QUIET_MS`, so the node sees no burst that it could batch. */
const isEmulated = process.env.PLATFORM === 'arm64';

/** Under emulation, a dozen datagrams use up `MAX_CATCH_UP_MS`, after which a reader stops waiting. */
const EMULATED_READER = { network: { ...udpNetwork, cpuTime: () => udpNetwork.cpuTime() / 10 } };

describe.each(SOCKETS.slice(0, 2))('on %s', (_, offloads) => {
  const cluster = new LoopbackCluster(offloads);
  let writer, reader, writerSocket;
  /** While set, the writer's datagrams wait here. */
  let held;

  async function bind(...args) {
    writerSocket = await udpNetwork.bind(...args);
    const send = writerSocket.send.bind(writerSocket);
    writerSocket.send = (to, bytes, size) => (held ? held.push([to, bytes.slice(), size]) : send(to, bytes, size));
    return writerSocket;
  }

  function sendHeld() {
    const datagrams = held ?? [];
    held = undefined;
    for (const datagram of datagrams) writerSocket.send(...datagram);
  }

  /** Whether what the writer has sent so far makes the condition true. */
  async function sentSuffices(condition) {
    held = [];
    for (let i = 0; i < 200 && !(await condition()); i++) await pause(5);
    const result = await condition();
    sendHeld();
    return result;
  }

  async function add(options) {
    const node = await cluster.add({ logger: { log() {}, warn() {}, error() {} }, service: 'shop', ...options });
    return { node, cache: new GwyhCache(node), store: new GwyhKeyvStore(node) };
  }

  beforeAll(async () => {
    writer = await add({ network: { ...udpNetwork, bind }, service: 'admin' });
    reader = await add(isEmulated ? EMULATED_READER : {});
    await cluster.ready();
    await writer.cache.invalidate('first', { confirm: true });
    await writer.node.broadcast(Uint8Array.of(0));
    await pause(200);
  });
  beforeEach(async () => {
    await writer.cache.clear({ confirm: true });
    await until(() => writer.node.metrics().unicastQueueBytes === 0);
  });
  afterAll(() => cluster.close());

  async function fill(count) {
    const keys = Array.from({ length: count }, (_key, i) => `key:${i}`);
    for (const key of keys) await reader.cache.wrap(key, () => 'old');
    expect(reader.cache.stats().entries).toBe(count);
    return keys;
  }
  const isEmpty = () => reader.cache.stats().entries === 0;

  it.each([1, 4, LOOP_SENDS])('%i invalidations in a row have left when the last one resolves', async count => {
    for (const key of await fill(count)) await writer.cache.invalidate(key);
    expect(await sentSuffices(isEmpty)).toBe(true);
  });

  it('concurrent invalidations have left when they resolve', async () => {
    await Promise.all((await fill(50)).map(key => writer.cache.invalidate(key)));
    expect(await sentSuffices(isEmpty)).toBe(true);
  });

  it.skipIf(isEmulated)('concurrent invalidations share datagrams', async () => {
    const keys = await fill(50);
    const { datagramsSent } = writer.node.metrics();
    await Promise.all(keys.map(key => writer.cache.invalidate(key)));
    expect(writer.node.metrics().datagramsSent - datagramsSent).toBeLessThan(25);
    expect(await sentSuffices(isEmpty)).toBe(true);
  });

  it("a Keyv store's deletions have left when they resolve", async () => {
    await reader.store.set('d', 'old');
    for (const key of 'abcd') await writer.store.delete(key);
    expect(await sentSuffices(async () => !(await reader.store.has('d')))).toBe(true);
  });

  it('awaited broadcasts have left', async () => {
    for (let i = 1; i <= 8; i++) await writer.node.broadcast(Uint8Array.of(i));
    expect(await sentSuffices(() => cluster.received[1].at(-1)?.payload[0] === 8)).toBe(true);
  });

  /** Reads in the handler of a request that reaches the busy reader after the writer's datagrams. */
  async function readAfter(write, read, { isConnectionHot = false, earlierDatagrams = 0 } = {}) {
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const client = connect(server.address().port, '127.0.0.1').setNoDelay();
    onTestFinished(() => void (client.destroy(), server.close()));
    const [[connection]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    held = [];
    await write();
    client.write('earlier request');
    await once(connection, 'data');
    // Linux reports a connection first if it was readable in the turn before.
    if (!isConnectionHot) await nextTurn().then(nextTurn);
    for (let i = 0; i < earlierDatagrams; i++) held.unshift([reader.node.address, new Uint8Array(40)]);
    sendHeld();
    client.write('request');
    block(3);
    return new Promise(resolve => connection.once('data', () => resolve(read())));
  }

  const situations = [
    ['on an idle connection', {}],
    ['on the connection that was served last', { isConnectionHot: true }],
    ['behind more datagrams than one turn reads', { earlierDatagrams: 40 }],
  ];

  it.each(situations)('a request %s does not overtake an invalidation', async (_title, situation) => {
    const keys = await fill(4);
    const write = async () => {
      for (const key of keys) await writer.cache.invalidate(key);
    };
    expect(await readAfter(write, () => reader.cache.wrap(keys[3], () => 'new'), situation)).toBe('new');
  });

  it.each([
    ['get', undefined],
    ['getRaw', undefined],
    ['has', false],
  ])('%s() of a Keyv store does not overtake a deletion', async (method, expected) => {
    expect(await reader.store.set(method, 'old')).toBe(true);
    const read = () => reader.store[method](method);
    expect(await readAfter(() => writer.store.delete(method), read, { isConnectionHot: true })).toBe(expected);
  });

  it.each(['delete', 'set'])("a read that waits is not overtaken by its store's own %s()", async method => {
    await reader.store.set(method, 'old');
    const read = () => Promise.all([reader.store.get(method), reader.store[method](method, 'new')]);
    const [value] = await readAfter(() => writer.store.delete('other'), read, { isConnectionHot: true });
    expect(value).toBe('old');
  });

  it('a request does not join a load whose invalidation has arrived', async () => {
    let finish;
    void reader.cache.wrap('slow', () => new Promise(resolve => (finish = resolve)));
    const read = () => {
      const value = reader.cache.wrap('slow', () => 'new');
      finish('old');
      return value;
    };
    expect(await readAfter(() => writer.cache.invalidate('slow'), read, { isConnectionHot: true })).toBe('new');
  });

  it('concurrent readers share a load that fails while they wait', async () => {
    let loads = 0;
    const loader = () => Promise.reject(new Error(`load ${++loads}`));
    const read = () => Promise.allSettled([1, 2, 3].map(() => reader.cache.wrap('failing', loader)));
    await readAfter(() => writer.node.broadcast(Uint8Array.of(0)), read, { isConnectionHot: true });
    expect(loads).toBe(1);
  });

  it.skipIf(isEmulated)('a long loop of invalidations is batched', async () => {
    const keys = await fill(1_000);
    const { datagramsSent } = writer.node.metrics();
    for (const key of keys) await writer.cache.invalidate(key);
    await until(isEmpty);
    expect(writer.node.metrics().datagramsSent - datagramsSent).toBeLessThan(200);
  });
});
