import { beforeEach, describe, expect, it } from 'vitest';
import { FetchedPackets } from '../../../lib/adapters/socket.io/fetched-packets.js';
import { Newcomers } from '../../../lib/adapters/socket.io/newcomers.js';
import { Question } from '../../../lib/adapters/socket.io/question.js';
import { SessionTransfer } from '../../../lib/adapters/socket.io/session-transfer.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { linkOn } from './link-lab.js';

// The node waits for a seed, so it holds its questions for 5 s, and the tests can answer them.
let cluster, clock, node;
beforeEach(async () => {
  cluster = new NodeCluster();
  clock = cluster.network;
  ({ node } = await cluster.start({ maxMessageBytes: 1_024, peers: [clock.newAddress()] }));
});

function ask() {
  const [items, ends] = [[], []];
  const observer = { item: value => items.push(value), end: (error, total) => ends.push(error ?? total) };
  return { items, ends, question: new Question(node, 'allRooms', 1_000, observer) };
}

describe('a question', () => {
  it('counts what has arrived of a server that is given up, and ignores the rest', () => {
    const { question, items, ends } = ask();
    question.receive('a', 'count', 3);
    question.expect(['a', 'b', 'c']);
    question.receive('a', 'count', 9);
    question.receive('a', 'item', 1);
    for (const id of 'ab') question.giveUp(id);
    question.receive('a', 'item', 2);
    expect(ends).toEqual([]);
    question.receive('c', 'count', 0);
    question.end(new Error('Too late.'));
    expect([items, ends]).toEqual([[1], [1]]);
  });

  it('ends with the first error, once all have answered', () => {
    const { question, items, ends } = ask();
    question.expect(['a']);
    question.receive('a', 'count', 3);
    for (const text of ['First.', 'Second.']) question.receive('a', 'error', text);
    question.receive('a', 'item', 1);
    expect([items, ends]).toMatchObject([
      [1],
      [{ name: 'GwyhRemoteError', message: expect.stringContaining('First.') }],
    ]);
  });

  it('gives up a suspect after nine tenths of its time', async () => {
    const [other] = await cluster.add(2);
    cluster.instances[1].crash();
    await cluster.until(() => node.members().some(({ state }) => state === 'suspect'));
    const { question, ends } = ask();
    question.expect([other.id]);
    expect([899, 1].map(ms => (clock.advance(ms), ends.length))).toEqual([0, 1]);
  });

  it('blames the join if the servers are not known in time', () => {
    const { ends } = ask();
    clock.advance(1_000);
    expect(ends).toMatchObject([{ message: expect.stringContaining('has not joined its cluster within 1000 ms') }]);
  });
});

describe('a repeated question', () => {
  it('is needed only before the first that a server has answered', () => {
    const newcomers = new Newcomers();
    for (const id of [5, 7]) newcomers.recordAnswer('a', id);
    expect([4, 5, 6].map(id => newcomers.mayMiss('a', id))).toEqual([true, false, false]);
  });

  it('runs once, whether it or the broadcast comes first', () => {
    const newcomers = new Newcomers();
    expect(newcomers.judgeRepeat('a', 5)).toBe('run');
    const broadcasts = [
      [4, false],
      [5, true],
      [6, true],
    ];
    expect(broadcasts.map(each => newcomers.acceptBroadcast('a', ...each))).toEqual([true, false, true]);
    expect([3, 4].map(id => newcomers.judgeRepeat('a', id))).toEqual(['before-join', 'on-channel']);
  });

  it('is tracked for the last 10,000 servers', () => {
    const newcomers = new Newcomers();
    for (let i = 0; i <= 10_000; i++) newcomers.recordAnswer(String(i), 1);
    expect(['0', '1'].map(id => newcomers.mayMiss(id, 2))).toEqual([true, false]);
  });
});

/** A snapshot is a text here. Its import pauses at each `.`, and lacks a packet if it has a `?`. */
function createTransfer() {
  const link = linkOn(node);
  const imported = [];
  const transfer = new SessionTransfer(node, link, 5_000, new FetchedPackets(node, 1e6), function* (snapshot) {
    const text = snapshot.toString();
    for (const character of text) if (character === '.') yield;
    imported.push(text);
    return {
      isLatest: text === 'latest',
      lacking: text.includes('?') ? Array.from({ length: 26 }, (_, i) => `a.${i}`) : [],
    };
  });
  const receive = (text, index = 0, count = 1) => transfer.receiveHandover('a', [index, count, Buffer.from(text)]);
  return { link, transfer, imported, receive };
}

describe('a handover', () => {
  it('begins with an empty part, fits the message limit, and logs a failure', async () => {
    const { link, transfer } = createTransfer();
    await cluster.outcome(node.close());
    transfer.handOver(new Uint8Array(1_000));
    const parts = link.tell.mock.calls.map(([, , [index, count, bytes]]) => `${index}/${count}: ${bytes.length}`);
    expect(parts).toEqual(['0/3: 0', '1/3: 824', '2/3: 176']);
    await clock.run(0);
    expect(cluster.warnings).toEqual([expect.stringMatching(/did not reach .*closed.*GWYH_SOCKETIO_RECOVERY_FAILED/)]);
  });

  it('is dropped if a part is missing, or if its sender has fallen silent', () => {
    const { transfer, imported, receive } = createTransfer();
    for (const index of [0, 2, 1, 2]) receive('gap', index, 3);
    receive('unfinished', 0, 2);
    for (const isActive of [true, false]) {
      receive('active: ', 0, 2);
      transfer.dropAbandoned(() => isActive);
      receive(String(isActive), 1, 2);
    }
    expect(imported).toEqual(['active: true']);
  });

  it('is imported a step per millisecond, in order, and at once when the server closes', () => {
    const { transfer, imported, receive } = createTransfer();
    for (const text of ['a..', 'b', 'c...']) receive(text);
    expect([0, 1, 1].map(ms => (clock.advance(ms), imported.length))).toEqual([0, 0, 2]);
    transfer.finishImports();
    expect(imported).toEqual(['a..', 'b', 'c...']);
  });
});

it.each([
  ['the latest state arrives', false, ({ answer }) => answer('latest'), 0],
  ['all have answered', false, ({ end }) => end(), 0],
  ['all have answered, and it has a copy', true, ({ end }) => end(), 0],
  ['a server is silent, and it has a copy', true, () => {}, 1_000],
  ['a server is silent', false, () => {}, 3_000],
  ['a handover has just begun', false, ({ receive, end }) => (receive('', 0, 2), end()), 1_000],
  ['a handover is being imported', true, ({ receive, end }) => (receive('.'.repeat(190)), end()), 200],
  ['the packets do not come', false, ({ answer, end }) => (answer('?'), end()), 3_000],
  ['the holder of the packets fails', false, ({ answer, end, fail }) => (answer('?'), end(), fail()), 1_000],
])('the search for a session ends in its time if %s', async (_, hasCopy, happen, ms) => {
  const { link, transfer, receive } = createTransfer();
  const startedAt = clock.now();
  const fetching = transfer.fetch([], startedAt + 3_000, () => hasCopy);
  const [[, , , , { item, end }]] = link.ask.mock.calls;
  const answer = text => item([0, 1, Buffer.from(text)], 'a');
  happen({ answer, end, receive, fail: () => link.ask.mock.lastCall[4].end() });
  await clock.until(fetching);
  expect(clock.now() - startedAt).toBe(ms);
});

it('a search asks for as many packets as fit a message, and imports nothing after the latest state', () => {
  const { link, transfer, imported } = createTransfer();
  void transfer.fetch([], Infinity, () => false);
  const [[, , , , { item }]] = link.ask.mock.calls;
  for (const text of ['?', 'latest', 'older']) item([0, 1, Buffer.from(text)], 'a');
  expect([link.ask.mock.lastCall[2], imported]).toEqual([
    ['a', Array.from({ length: 25 }, (_, i) => `a.${i}`)],
    ['?', 'latest'],
  ]);
});
