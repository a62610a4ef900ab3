import { beforeEach, describe, expect, it, vi } from 'vitest';
import { BroadcastEvent } from '../../../../lib/engine/index.js';
import { GwyhMessageTooLargeError } from '../../../../lib/shared/errors.js';
import { JoinState } from '../../../../lib/runtime/members/join-state.js';
import { addTrailer, decodePreamble, MAX_TRAILER_BYTES } from '../../../../lib/runtime/preambles/preamble-codec.js';
import { Preambles } from '../../../../lib/runtime/preambles/preambles.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

const origin = { id: 'ab'.repeat(16), zone: 'eu' };
const neededRepeat = (_, member) => (member === 'old' ? 'all' : 'none');
let clock, listeners, missed, joinState, preambles, got, isJoined;

beforeEach(() => {
  const cluster = new NodeCluster();
  [clock, got, isJoined] = [cluster.network, [], false];
  ({ listeners, missed } = cluster.create().parts);
  for (const method of ['add', 'raise']) vi.spyOn(missed, method);
  const host = { isReady: () => isJoined, findInstance: () => (isJoined ? origin.id : undefined) };
  joinState = new JoinState(host, listeners.createList());
  preambles = new Preambles({ network: clock, maxMessageBytes: 100 }, listeners, missed, joinState, neededRepeat);
  preambles.open('news', undefined);
  listeners.channel('news').add(payload => got.push(...payload));
  clock.advance(1_000);
});

function join() {
  isJoined = true;
  joinState.readinessChanged(true);
}

const receive = bytes =>
  preambles.channelOf('news').receiveOriginal(new BroadcastEvent(origin, 1, 1, origin.id, bytes, 0, bytes.length));
/** Each message's payload is its number. */
const original = (number, ageMs = 0) => receive(addTrailer(Uint8Array.of(number), { number: number - 1, ageMs }));

function preamble(number, { repeats = 0, ageMs = 0, channelId = 'news' } = {}) {
  const payloads = Array.from({ length: repeats }, (_, i) => Uint8Array.of(number + 1 + i));
  preambles.receive({ channelId, previous: { number, ageMs }, payloads }, { origin, hops: 1, receivedFrom: origin.id });
}

function raiseMissed(channel) {
  missed.add({ reason: 'lost' }, channel);
  missed.raise();
  missed.add.mockClear();
}

const missedCounts = () => missed.add.mock.calls.map(([{ count }]) => count);
const summarize = bodies =>
  bodies?.map(decodePreamble).map(each => `${each.channelId} ${each.previous.number}+${each.payloads.length}`);

function trackGaps() {
  const [log, gaps] = [[], []];
  const numberOf = gap => (gaps.includes(gap) ? gaps.indexOf(gap) + 1 : gaps.push(gap));
  const tracking = preambles.trackGaps('news', {
    opened: gap => log.push(`opened ${numberOf(gap)}`),
    closed: gap => log.push(`closed ${numberOf(gap)}`),
    expired: expired => log.push(`expired ${expired.map(numberOf)}`),
  });
  return { tracking, take: () => log.splice(0) };
}

describe('a listener', () => {
  it('gets each message once, as the original or from a preamble', () => {
    original(1);
    preamble(0, { repeats: 3 });
    for (const number of [2, 3, 4]) original(number);
    preamble(3, { repeats: 1 });
    expect([got, missedCounts()]).toEqual([[1, 2, 3, 4], []]);
  });

  it('gets the messages of a sender without the option as they are', () => {
    receive(Uint8Array.of(5, 6));
    expect(got).toEqual([5, 6]);
  });

  it('without onMissed raises missed once for overtaken messages, and does not get them later', () => {
    original(1);
    preamble(3);
    preamble(3);
    original(2);
    expect(missed.add.mock.calls).toEqual([[{ reason: 'delayed', origin, count: 2 }, 'news']]);
    expect([got, missed.raise.mock.calls.length]).toEqual([[1], 1]);
  });

  it.each([
    ['it has reported overtaken ones', () => preamble(1), [1]],
    ['the node has raised missed', () => raiseMissed('news'), []],
    ['the node has joined', join, []],
  ])('does not miss the messages from before %s', (_, act, counts) => {
    act();
    clock.advance(100);
    preamble(5, { ageMs: 101 });
    expect(missedCounts()).toEqual(counts);
    preamble(7, { ageMs: 99 });
    expect(missedCounts()).toEqual([...counts, 2]);
  });

  it('does not miss the messages that an original shows to be from before the join', () => {
    join();
    original(6, 1);
    preamble(6);
    expect([got, missedCounts()]).toEqual([[6], []]);
  });

  it.each([
    ['a loss in another lane', () => raiseMissed('other')],
    ['a later loss of all links', () => joinState.readinessChanged(false)],
  ])('still misses the messages from before %s', (_, act) => {
    join();
    clock.advance(100);
    act();
    preamble(2, { ageMs: 50 });
    expect(missedCounts()).toEqual([2]);
  });

  it('is told of each gossiped event until the node has joined', () => {
    const infos = [];
    preambles.open('news', info => infos.push(info));
    preambles.beforeGossipedEvent(origin, { isTool: () => false });
    join();
    preambles.beforeGossipedEvent(origin, { isTool: () => false });
    expect(infos).toEqual([{ reason: 'delayed', origin }]);
  });
});

describe('a channel that tracks gaps', () => {
  let take, tracking;
  beforeEach(() => {
    join();
    ({ take, tracking } = trackGaps());
  });

  it('awaits overtaken messages, and closes each gap by itself', () => {
    for (const number of [2, 2, 4]) preamble(number);
    expect(take()).toEqual(['opened 1', 'opened 2']);
    for (const number of [4, 1]) original(number);
    expect(take()).toEqual([]);
    original(3);
    expect(take()).toEqual(['closed 2']);
    preamble(1, { repeats: 1 });
    clock.advance(60_000);
    expect([take(), got, missedCounts()]).toEqual([['closed 1'], [4, 1, 3, 2], []]);
  });

  it('closes a later gap whose messages a preamble repeats', () => {
    for (const number of [1, 2, 4]) preamble(number);
    preamble(1, { repeats: 3 });
    expect(take().slice(3)).toEqual(['closed 2', 'closed 3']);
  });

  it('opens no gap for messages that have arrived out of order', () => {
    preamble(1);
    original(2);
    preamble(2);
    expect(take()).toEqual(['opened 1']);
  });

  it('lets the 64th gap of a sender grow', () => {
    for (let number = 1; number <= 65; number++) preamble(number);
    original(64);
    expect(take().slice(62)).toEqual(['opened 63', 'opened 64', 'opened 64']);
    original(65);
    expect(take()).toEqual(['closed 64']);
  });

  it('gives a gap up after 30 s, together with those of the next 15 s', () => {
    preamble(1);
    clock.advance(15_000);
    preamble(2);
    clock.advance(1);
    preamble(3);
    take();
    clock.advance(14_998);
    expect(take()).toEqual([]);
    clock.advance(1);
    original(2);
    expect([take(), got]).toEqual([['expired 1,2'], []]);
    clock.advance(15_001);
    expect(take()).toEqual(['expired 3']);
    preamble(4);
    clock.advance(30_000);
    expect(take()).toEqual(['opened 4', 'expired 4']);
  });

  it('does not give a gap up early because an older one has closed', () => {
    preamble(1);
    clock.advance(10_000);
    preamble(2);
    original(1);
    take();
    clock.advance(29_999);
    expect(take()).toEqual([]);
    clock.advance(1);
    expect(take()).toEqual(['expired 2']);
  });

  it.each([
    ['its listener has settled all', () => tracking.settleAll()],
    ['the node has closed', () => preambles.close()],
  ])('reports nothing more once %s', (_, act) => {
    preamble(1);
    act();
    clock.advance(60_000);
    expect(take()).toEqual(['opened 1']);
  });

  it('expects nothing from before it began', () => {
    preamble(3, { ageMs: 1 });
    expect(take()).toEqual([]);
  });

  it('repeats only what a member needs, but everything in a greeting', () => {
    preambles.numberMessage('news', Uint8Array.of(1));
    const taken = [preambles.takeForMember('new'), preambles.takeForMember('old'), preambles.takeForGossip('')];
    expect(taken.map(summarize)).toEqual([['news 1+0'], ['news 0+1'], ['news 1+0']]);
    expect(summarize(preambles.takeForGreeting('new', 'news'))).toEqual(['news 0+1']);
  });
});

const gossip = isTool => preambles.beforeGossipedEvent(origin, { isTool: () => isTool });

it("gossip before the join opens a gap, unless it is a tool's", () => {
  const { take, tracking } = trackGaps();
  gossip(true);
  expect(take()).toEqual([]);
  gossip(false);
  tracking.settleAll();
  for (let round = 0; round < 2; round++) {
    gossip(false);
    clock.advance(30_000);
  }
  join();
  gossip(false);
  expect(take()).toEqual(['opened 1', 'opened 1', 'expired 1', 'opened 1', 'expired 1']);
});

it('the gap before the join expires after 30 s, unless its listener has settled all', () => {
  const { take, tracking } = trackGaps();
  gossip(false);
  clock.advance(10_000);
  tracking.settleAll();
  gossip(false);
  take();
  clock.advance(29_999);
  expect(take()).toEqual([]);
  clock.advance(1);
  expect(take()).toEqual(['expired 1']);
});

it('a channel that tracks gaps expects the messages from before a visit of a tool', () => {
  const { take } = trackGaps();
  joinState.readinessChanged(true);
  preamble(1, { ageMs: 10 });
  expect(take()).toEqual(['opened 1']);
});

const send = (channelId, bytes = 1) => preambles.numberMessage(channelId, new Uint8Array(bytes));

describe('a sender', () => {
  it('leaves room for the trailer, but only on channels with the option', () => {
    expect(() => send('news', 100 - MAX_TRAILER_BYTES)).not.toThrow();
    expect(() => send('news', 101 - MAX_TRAILER_BYTES)).toThrow(GwyhMessageTooLargeError);
    expect(send('other', 100)).toHaveLength(100);
  });

  it('sends a member the news of each channel once, and again after its stream was discarded', () => {
    for (const channelId of ['news', 'more', 'idle']) preambles.open(channelId, undefined);
    send('news');
    send('more');
    expect(summarize(preambles.takeForMember('m'))).toEqual(['news 0+1', 'more 0+1']);
    expect([preambles.takeForMember('m'), preambles.takeForGreeting('m', 'news')]).toEqual([undefined, undefined]);
    preambles.forgetMember('m');
    expect(summarize(preambles.takeForGreeting('m', 'more'))).toEqual(['more 0+1', 'news 0+1']);
  });
});

const stamps = () => preambles.of(origin.id).map(decodePreamble);

describe("a node that passes another's event on", () => {
  it.each(['news', 'without the option', 'without listeners'])('names the last message on channel "%s"', channelId => {
    preambles.open('without listeners', undefined);
    expect(stamps()).toEqual([]);
    preamble(3, { channelId, ageMs: 40 });
    clock.advance(5);
    preamble(2, { channelId });
    expect(stamps()).toEqual([{ channelId, origin: origin.id, previous: { number: 3, ageMs: 45 }, payloads: [] }]);
    preamble(3, { channelId, ageMs: 45, repeats: 2 });
    clock.advance(7);
    expect(stamps().map(({ previous }) => previous)).toEqual([{ number: 5, ageMs: 7 }]);
  });

  it('names a message that came as the original', () => {
    original(4, 30);
    expect(stamps().map(({ previous }) => previous)).toEqual([{ number: 4, ageMs: 0 }]);
  });

  it('remembers 64 channels that it does not listen to', () => {
    for (let i = 0; i < 65; i++) preamble(1, { channelId: `c${i}` });
    expect([stamps().length, stamps()[0].channelId]).toEqual([64, 'c1']);
  });
});
