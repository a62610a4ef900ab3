import { beforeEach, describe, expect, it } from 'vitest';
import { NOTICE_ZONE, OwnMessages } from '../../../../../lib/engine/broadcast/message/own-messages.js';
import { Frame } from '../../../../../lib/engine/wire/frame.js';
import { GossipLab, sentTo } from '../gossip-lab.js';

let lab;

describe('unconfirmed messages', () => {
  let own;

  beforeEach(() => {
    lab = new GossipLab();
    own = new OwnMessages(lab.context);
  });

  it('are confirmed with their last segment, whatever their sizes and the sequences between them', () => {
    for (const last of [1, 2, 5, 8]) own.accepted(last, 0);
    own.skip(10);
    own.accepted(13, 0);
    expect([1, 4, 5, 7, 10, 12, 13, 2].map(sequence => own.settle(sequence))).toEqual([1, 1, 1, 0, 1, 0, 1, 0]);
    expect(own).toMatchObject({ unconfirmed: 0, settled: 13 });
  });

  it('are reported when they have left the cache and are 5 s older than its max age', () => {
    for (const [last, now] of [
      [1, 0],
      [2, 999],
      [3, 1_000],
      [4, 2_000],
    ])
      own.accepted(last, now);
    const reported = (evicted, now) => {
      own.expire(evicted, now);
      return lab.events();
    };
    expect(reported(4, 34_999)).toEqual([]);
    expect(reported(4, 35_000)).toEqual([{ type: 'undelivered', count: 2, sequence: 2 }]);
    expect(reported(3, 40_000)).toEqual([{ type: 'undelivered', count: 1, sequence: 3 }]);
    expect([own.countUndelivered(Infinity), lab.counters.broadcastsUndelivered, lab.events()]).toEqual([1, 4, []]);
  });

  it('share the last entry beyond 4,096', () => {
    for (let i = 1; i <= 4_100; i++) own.accepted(i, 1_000 * i);
    own.expire(Infinity, 4_096_000 + 35_000);
    expect(lab.events()).toMatchObject([{ count: 4_100 }]);
  });
});

describe('an own message', () => {
  beforeEach(() => void (lab = new GossipLab()));

  it('is counted as unheard without a link, and as undelivered when it expires', () => {
    lab.broadcast();
    lab.link(1);
    lab.broadcast();
    expect(lab.counters).toMatchObject({ broadcastsSent: 2, broadcastsUnheard: 1, segmentsSent: 1 });
    expect(lab.dissemination.metrics).toMatchObject({
      origins: 1,
      streamPositions: 1,
      cachedSegments: 2,
      broadcastsUnconfirmed: 2,
    });
    lab.drain();
    lab.pass(40_000);
    expect(lab.events()).toEqual([{ type: 'undelivered', count: 2, sequence: 2 }]);
    expect(lab.dissemination.metrics).toMatchObject({ cachedSegments: 0, cachedBytes: 0, broadcastsUnconfirmed: 0 });
  });

  it('is neither counted nor tracked if it is a notice', () => {
    lab.broadcast([NOTICE_ZONE]);
    expect([lab.counters.broadcastsSent, lab.dissemination.ownMessages.unconfirmed]).toEqual([0, 0]);
  });

  it('leaves before a skipped sequence, which nobody can repair', () => {
    const link = lab.link(1);
    const { dissemination } = lab;
    dissemination.broadcast(new Uint8Array(1), undefined, 0);
    dissemination.skipSequence(0);
    expect(dissemination.streams.own).toMatchObject({
      newest: 2,
      window: { hasGap: false, settled: 2 },
      position: { highest: 2, expired: 2 },
    });
    lab.broadcast();
    expect(sentTo(link).segments).toEqual([1, 3]);
  });

  it('makes a skipped sequence a change of the position', () => {
    const { streams } = lab.dissemination;
    lab.dissemination.skipSequence(0);
    expect(streams.positions.takeChanged()).toEqual([streams.own.position]);
  });

  it('in an open batch leaves with the next sweep at the latest', () => {
    const link = lab.link(1);
    lab.dissemination.broadcast(new Uint8Array(1), undefined, 0);
    lab.pass(10_000);
    expect(sentTo(link).segments).toEqual([1]);
  });

  it('keeps the zones that it was given, although the caller changes them', () => {
    const link = lab.link(1);
    const zones = ['east'];
    lab.dissemination.broadcast(new Uint8Array(1), zones, 0);
    zones[0] = 'west';
    lab.dissemination.sendPending(0);
    expect(sentTo(link).frames[0].at(-1)).toEqual(['east']);
  });

  it('passes a full link only if it is forced', () => {
    lab.link(1);
    const payload = new Uint8Array(1_000);
    for (let i = 0; i < 2_000 && lab.broadcast(undefined, 1_000) === 'accepted'; i++);
    expect([false, true].map(isForced => lab.dissemination.broadcast(payload, undefined, 0, isForced))).toEqual([
      'queue_full',
      'accepted',
    ]);
  });

  it.each([
    ['one segment', 1_000],
    ['several segments', 3_000],
  ])('of %s keeps its bytes while it waits for a slow link', (_, size) => {
    const [slow, fast] = [lab.link(1), lab.link(2)];
    for (let i = 1; i <= 40; i++) {
      lab.dissemination.broadcast(new Uint8Array(size).fill(i), undefined, 0, true);
      lab.dissemination.sendPending(0);
      fast.outbox.clear();
    }
    const firstBytes = sentTo(slow)
      .frames.filter(([type]) => type === Frame.segment)
      .map(frame => frame[7][0]);
    expect(firstBytes).toEqual(Array.from({ length: 40 }, (_each, i) => i + 1));
  });

  it('reuses the memory of those that were sent, until the stream has been idle', () => {
    const link = lab.link(1);
    const buffers = new Set();
    const send = () => {
      lab.broadcast(undefined, 1_000);
      buffers.add(link.outbox.shift(Infinity, true).buffer);
      link.outbox.clear();
    };
    for (let i = 0; i < 60; i++) send();
    lab.pass(10_000);
    lab.drain();
    send();
    expect(buffers.size).toBe(1);
    lab.pass(20_000);
    lab.drain();
    send();
    expect(buffers.size).toBe(2);
  });

  it('stays cached for longer when it waits in a send queue', () => {
    lab.link(1);
    lab.broadcast();
    lab.pass(20_000);
    lab.drain();
    lab.pass(20_000);
    expect(lab.dissemination.metrics.cachedSegments).toBe(1);
    lab.pass(10_000);
    expect(lab.dissemination.metrics.cachedSegments).toBe(0);
  });
});

function start(maxBytes = 1_000_000) {
  lab = new GossipLab({ repairCache: { maxBytes, maxAgeMs: 25_000 } }, { isJoined: false });
}

function join() {
  const link = lab.link(1);
  lab.dissemination.joined(lab.now);
  lab.dissemination.sendEarly(lab.now);
  lab.dissemination.sendPending(lab.now);
  return link;
}

describe('messages from before the join', () => {
  beforeEach(() => start());

  it('are held as copies with their sequences, and then sent in order', () => {
    const [payload, zones] = [Uint8Array.of(7), ['here']];
    lab.dissemination.broadcast(payload, zones, 0);
    payload[0] = 8;
    zones[0] = 'west';
    for (const size of [2_000, 1, 1]) lab.broadcast(undefined, size);
    expect(lab.dissemination).toMatchObject({ lastSequence: 5, metrics: { broadcastsHeld: 4, cachedSegments: 0 } });
    const { frames, segments, batches } = sentTo(join());
    expect([segments, batches, [...frames[0][7]], frames[0][8]]).toEqual([[1, 2], [[4, 2]], [7], ['here']]);
    expect(lab.dissemination).toMatchObject({ lastSequence: 5, metrics: { broadcastsHeld: 0 } });
  });

  it('go ahead of the first message after the join', () => {
    lab.broadcast();
    const link = lab.link(1);
    lab.dissemination.joined(0);
    lab.broadcast();
    expect(sentTo(link).batches).toEqual([[1, 2]]);
  });

  it('wait for room on the links, and later messages are refused meanwhile', () => {
    for (let i = 0; i < 300; i++) lab.broadcast(undefined, 3_000);
    join();
    expect(lab.dissemination.metrics.broadcastsHeld).toBeGreaterThan(0);
    expect(lab.dissemination.broadcast(new Uint8Array(3_000), undefined, 0, true)).toBe('queue_full');
  });

  it('are dropped beyond the size of the cache, with 64 bytes for each, and use up their sequences', () => {
    start(3 * 164);
    for (let i = 0; i < 5; i++) lab.broadcast(undefined, 100);
    expect([lab.counters.drops.not_joined, lab.dissemination.streams.own.position.expired]).toEqual([2, 2]);
    expect(sentTo(join()).batches).toEqual([[3, 3]]);
    expect(lab.events()).toEqual([{ type: 'undelivered', count: 2, sequence: 2 }]);
  });

  it.each([
    ['by the join', 25_000, join],
    ['by a sweep', 30_000, () => {}],
  ])('are reported %s when they have outlasted the cache’s max age', (_, ms, act) => {
    lab.broadcast(undefined, 2_000);
    lab.pass(9_000);
    lab.broadcast();
    lab.pass(ms - 9_000);
    act();
    expect(lab.events()).toEqual([{ type: 'undelivered', count: 1, sequence: 2 }]);
    expect(lab.dissemination.lastSequence).toBe(3);
  });

  it('are not reported by a later link', () => {
    lab.broadcast();
    join();
    lab.dissemination.joined(0);
    expect(lab.events()).toEqual([]);
  });
});
