import { describe, expect, it, vi } from 'vitest';
import { recordRoomChange, truncate } from '../../../lib/adapters/socket.io/client-history.js';
import { FetchedPackets } from '../../../lib/adapters/socket.io/fetched-packets.js';
import { LentPackets } from '../../../lib/adapters/socket.io/lent-packets.js';
import { PacketIndex } from '../../../lib/adapters/socket.io/packet-index.js';
import { PacketLog, sizeOf } from '../../../lib/adapters/socket.io/packet-log.js';
import { PacketRequests } from '../../../lib/adapters/socket.io/packet-requests.js';
import { decodeEvent } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** An entry costs 500 bytes besides its data. */
const packet = (size = 500, more = {}) => ({ namespace: '/', bytes: new Uint8Array(size), ...more });

function createLog(maxBytes = 1e6, sweep = function* (_position) {}) {
  const cluster = new NodeCluster();
  const [clock, node] = [cluster.network, cluster.create()];
  const newOrigins = [];
  const log = new PacketLog(node, maxBytes, sweep, (name, floor) => newOrigins.push([name, floor]));
  function receive(from, id, entry = packet()) {
    log.countOperation(from, id);
    return log.add(entry, from, id);
  }
  return { cluster, clock, node, log, newOrigins, receive };
}

describe('the log', () => {
  it('counts the data and the names of the rooms of an entry', () => {
    expect(sizeOf(packet(10, { rooms: ['ab', 7], except: ['abcd'] }))).toBe(500 + 10 + 3 * 24 + 2 + 1 + 4);
  });

  it('records a gap for skipped ids, and never lowers the last id', () => {
    const { log, newOrigins } = createLog();
    for (const id of [3, 4, 7, 5]) log.countOperation('a', id);
    expect([log.end, log.at(0).key, log.vector(), newOrigins]).toEqual([1, 'a.6', new Map([['a', 7]]), [['a', 2]]]);
  });

  it.each([
    [2, 999, 1],
    [2, 1_001, 0],
    [1, 999, 0],
  ])('after a second, a new origin with the id %i that was idle for %i ms leaves %i gaps', (id, idleMs, gaps) => {
    const { clock, log } = createLog();
    log.countOperation('first', 1);
    clock.advance(1_000);
    log.countOperation('a', id, idleMs);
    expect([log.end, log.silenceMs]).toEqual([gaps, 1_000]);
  });

  it('begins without a packet only when its node is ready', async () => {
    const { cluster, clock, node, log } = createLog();
    log.expire(1);
    await node.start();
    await cluster.add(1);
    for (let i = 0; i < 2; i++) {
      log.expire(1);
      clock.advance(100);
    }
    expect(log.silenceMs).toBe(200);
  });

  it('reports an origin for a minute after its last operation, and takes it for active for two', () => {
    const { clock, log } = createLog();
    const states = [];
    for (const id of [1, 2]) {
      clock.advance(5_000);
      log.countOperation('a', id);
    }
    for (const ms of [60_000, 1, 59_999, 1]) {
      clock.advance(ms);
      states.push([log.lastOperations(), log.isActive('a')]);
    }
    expect(states).toEqual([
      [[{ origin: 'a', id: 2, ageMs: 60_000 }], true],
      [[], true],
      [[], true],
      [[], false],
    ]);
    expect(log.isActive('unknown')).toBe(false);
  });

  it.each([
    [99, { origins: 100, silenceMs: 130_000, announced: true }],
    [100, { origins: 1, silenceMs: 70_000, announced: false }],
  ])('with one active and %i silent origins, has %j', (count, expected) => {
    const { clock, log, newOrigins } = createLog();
    for (let i = 0; i < count; i++) log.countOperation(`o${i}`, 1);
    clock.advance(130_000);
    log.countOperation('active', 1);
    log.expire(1);
    const { size } = log.vector();
    // Once origins are forgotten, one that looks new may not be.
    log.countOperation('new', 1);
    expect({ origins: size, silenceMs: log.silenceMs, announced: newOrigins.at(-1)[0] === 'new' }).toEqual(expected);
  });

  it('frees the data of old packets, which makes room for new ones', () => {
    const { clock, log, receive } = createLog(4_000);
    const old = receive('a', 1, packet(2_000));
    clock.advance(1);
    const recent = receive('a', 2);
    clock.advance(100);
    log.expire(100);
    receive('a', 3, packet(2_000));
    expect([old.bytes, recent.bytes.length, log.firstUnexpired, log.firstKept]).toEqual([undefined, 500, 1, 0]);
  });

  it('evicts an eighth of its limit at once, and then cannot tell what lies beyond an older vector', () => {
    const { log, receive } = createLog(8_000);
    const entries = Array.from({ length: 9 }, (_, i) => receive('a', i + 1));
    expect(entries.map(({ bytes }) => bytes !== undefined).indexOf(true)).toBe(2);
    expect([log.start, log.firstUnexpired, log.get('a.2')]).toEqual([2, 2, undefined]);
    expect([1, 2, 4, 9].map(id => log.beyond(new Map([['a', id]]), 0)?.from)).toEqual([undefined, 2, 4, 9]);
    expect(log.beyond(new Map(), 1_000).from).toBe(2);
  });

  it('keeps the times of its entries across an eviction', () => {
    const { clock, log, receive } = createLog(8_000);
    for (let id = 1; id <= 9; id++) {
      clock.advance(10);
      receive('a', id);
    }
    log.expire(25);
    expect(log.firstUnexpired).toBe(6);
  });

  it('finds what another server lacked: by id, or by time for an origin that it did not know', () => {
    const { clock, log, receive } = createLog();
    receive('unknown', 1);
    receive('known', 1);
    clock.advance(100);
    receive('unknown', 2);
    log.add(packet());
    receive('known', 2);
    const lag = log.beyond(new Map([['known', 1]]), 50);
    expect([lag.from, [0, 1, 2, 3, 4].filter(lag.includes)]).toEqual([2, [2, 4]]);
  });

  it('keeps evicted entries until a sweep, which takes a step with each new entry, has passed them', () => {
    const sweep = vi.fn<(...args) => unknown>(() => [200, 57, 200, 200].values());
    const { log, receive } = createLog(80_000, sweep);
    for (let id = 1; id <= 80; id++) receive('a', id);
    const starts = [81, 82, 83].map(id => receive('a', id) && log.start);
    expect([starts, sweep.mock.calls]).toEqual([[0, 11, 11], [[11]]]);
  });

  it('forgets the rooms of evicted entries, but not a later entry with the same key', () => {
    const { log, receive } = createLog(2_000);
    receive('a', 1, packet(500, { rooms: ['r'], except: ['x'] }));
    const later = receive('a', 1, packet(600, { namespace: '/other' }));
    expect([log.setsOf('/', ['r']), log.exceptionsOf('/', ['x']), log.get('a.1')]).toEqual([[], [], later]);
  });
});

const historyOf = () => ({
  namespace: '/',
  earlier: [],
  position: 0,
  rooms: new Set(),
  changes: [],
  ahead: new Map(),
});

describe("a client's history", () => {
  it.each([
    [0, 1_000],
    [133, 1_005],
  ])('of client number %i keeps %i room changes, and then drops the older half', (serial, limit) => {
    const [history, log] = [historyOf(), new PacketIndex()];
    function change() {
      log.push({ key: `a.${log.end}`, namespace: '/' });
      recordRoomChange(history, log, 'room', serial);
    }
    for (let i = 0; i < limit; i++) change();
    expect(history.changes).toHaveLength(limit);
    change();
    expect(history).toMatchObject({ changes: { length: limit - 500 }, position: 501, earlier: [{ key: 'a.500' }] });
  });

  it('is not moved back by a truncation', () => {
    const history = { ...historyOf(), position: 5 };
    truncate(history, new PacketIndex(), 3);
    expect(history.position).toBe(5);
  });
});

function lend(maxBytes = 2_000) {
  const { clock, node, log, receive } = createLog();
  const lent = new LentPackets(node, log, maxBytes);
  const add = (keys, size = 500) => lent.add([...keys].map(key => packet(size, { key, rooms: [] })));
  const found = keys => decodeEvent(lent.encode([...keys])).data.map(entry => entry?.key ?? null);
  return { clock, lent, receive, add, found };
}

describe('lent packets', () => {
  it('are dropped by size and by age, the least recently lent first', () => {
    const { clock, lent, add, found } = lend();
    add('aba');
    clock.advance(100);
    add('c');
    lent.expire(100);
    expect(found('abc')).toEqual(['a', null, 'c']);
    lent.expire(99);
    expect(found('abc')).toEqual([null, null, 'c']);
  });

  it('cost nothing while the log has them', () => {
    const { lent, receive, add, found } = lend();
    add('ab');
    lent.add([receive('x', 1)]);
    expect(found(['a', 'b', 'x.1'])).toEqual(['a', 'b', 'x.1']);
  });

  it('are sent until the answer has 512 KiB', () => {
    const { add, found } = lend(2 ** 20);
    add('abc', 2 ** 18);
    expect(found('abc')).toEqual(['a', 'b']);
  });
});

function prepare(maxKeys = 2) {
  const { clock, node } = createLog();
  const fetched = new FetchedPackets(node, 10_000);
  const [asked, answers, settled] = [[], [], []];
  const requests = new PacketRequests(node, fetched, maxKeys, (_holder, keys) => {
    asked.push(keys.join(''));
    return new Promise(resolve => answers.push(resolve));
  });
  const want = (keys, bytes = 0) => requests.add('holder', [...keys], bytes, () => settled.push(keys));
  const answer = async keys => answers.shift()([...keys].map(key => (key === '-' ? null : packet(1, { key }))));
  return { clock, fetched, asked, settled, want, answer };
}

describe('missing packets', () => {
  it('are asked for once each, one request at a time, and a session goes on as soon as it has its own', async () => {
    const { fetched, asked, settled, want, answer } = prepare();
    want('abc');
    want('bcd');
    await answer('a-');
    want('e');
    expect([asked, settled]).toEqual([['ab', 'cd'], []]);
    await answer('c');
    expect(settled).toEqual(['abc']);
    await answer('d');
    expect(settled).toEqual(['abc', 'bcd']);
    await answer('');
    want('f');
    expect([asked, settled.at(-1)]).toEqual([['ab', 'cd', 'de', 'e', 'f'], 'e']);
    expect([...'abcde'].filter(key => fetched.use(key))).toEqual([...'acd']);
  });

  it('are not waited for while the waiting sessions exceed the memory limit', async () => {
    const { settled, want, answer } = prepare();
    want('a', 10_001);
    want('b');
    expect(settled).toEqual(['b']);
    await answer('a');
    want('c');
    expect(settled).toEqual(['b', 'a']);
  });

  it('complete 48 sessions of one packet in a millisecond', async () => {
    const { clock, settled, want, answer } = prepare();
    for (let i = 0; i < 100; i++) want('a');
    await answer('a');
    want('b');
    await answer('b');
    const counts = [0, 1, 1].map(ms => (clock.advance(ms), settled.length));
    expect(counts).toEqual([48, 96, 101]);
  });

  it('are kept once, and for as long as they are used', () => {
    const { clock, fetched } = prepare();
    const [first, second] = [packet(6_000, { key: 'a' }), packet(6_000, { key: 'a' })];
    fetched.add(first);
    clock.advance(100);
    fetched.add(second);
    fetched.expire(50);
    expect([fetched.holds(first), fetched.holds(second)]).toEqual([true, false]);
  });
});
