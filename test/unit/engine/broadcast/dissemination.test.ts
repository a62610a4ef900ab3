import { describe, expect, it } from 'vitest';
import { MAX_FRAME_BYTES } from '../../../../lib/engine/base/limits.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { FEW_SUBSCRIPTIONS } from '../../../../lib/engine/broadcast/routing/flooding.js';
import { ORIGIN_IDLE_MS } from '../../../../lib/engine/broadcast/stream/origin-stream.js';
import type { DropReason } from '../../../../lib/engine/context/counters.js';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { ForwardingMode, Frame } from '../../../../lib/engine/wire/frame.js';
import { MAX_HOPS, MAX_SCOPE_ZONES } from '../../../../lib/engine/wire/segment-frame.js';
import type { VirtualNode } from '../../../support/engine/virtual-cluster.js';
import { pack, sendRaw, startPair } from '../../../support/engine/insider.js';
import { BroadcastLab, ORIGIN as BROADCAST_ORIGIN, takeFrom } from './broadcast-lab.js';
import { pin } from '../../../support/engine/engine-lab.js';

const ORIGIN = new Uint8Array(16).fill(9);
const OTHER = new Uint8Array(16).fill(10);

/** A message of one segment, of an origin far away. */
const segmentOf = (payload: Uint8Array, { hops = 1, boot = 5, sequence = 1, origin = ORIGIN as Uint8Array } = {}) =>
  pack([Frame.segment, hops, origin, boot, sequence, 0, 1, payload]);

/** Three fully connected nodes. */
function startThree() {
  const { cluster, first, second } = startPair();
  const third = cluster.add();
  cluster.network.advanceUntil(() => cluster.nodes.every(node => node.engine.links.length === 2), 10_000);
  return { cluster, first, second, third };
}

const drops = (node: VirtualNode, reason: DropReason) => node.engine.metrics()[`drop.${reason}`];

describe('cutting a message into segments', () => {
  it('leaves room for sequence numbers that get longer within the message', () => {
    const { cluster, first, second } = startPair();
    // The first message of a node: its sequences begin with one byte and end with three.
    expect(first.broadcast(new Uint8Array(600_000))).toBe('accepted');
    cluster.network.advanceUntil(() => second.arrivals.length > 0, 5_000);
    expect(second.arrivals.map(arrival => arrival.payload.length)).toEqual([600_000]);
    expect(first.engine.metrics()['drop.too_long']).toBe(0);
  });

  it('makes no frame longer than a datagram carries, whatever the zones and the size', () => {
    const { cluster, first } = startPair();
    const zones = Array.from({ length: MAX_SCOPE_ZONES }, (_, i) => `${i}`.padEnd(64, 'z'));
    for (const bytes of [0, 1, 500, 1_000, 1_100, 1_176, 2_000, 70_000]) {
      expect(first.broadcast(new Uint8Array(bytes))).toBe('accepted');
      expect(first.broadcast(new Uint8Array(bytes), zones)).toBe('accepted');
      cluster.advance(200);
    }
    expect(first.engine.metrics()['drop.too_long']).toBe(0);
  });
});

describe('a large message that the token bucket sends bit by bit', () => {
  it('is not NACKed while in flight', () => {
    const { cluster, first, second } = startPair({ checkEvery: 100 });
    first.broadcast(new Uint8Array(1_048_576));
    cluster.advance(3_000);
    expect(second.arrivals.length).toBe(1);
    expect(second.engine.metrics().repairsRequested).toBe(0);
    expect(first.engine.metrics().segmentsRepaired).toBe(0);
  });
});

describe('a message much larger than the default limit', () => {
  it('is accepted and arrives where the limit allows it', () => {
    const { cluster, first, second } = startPair({ engine: { maxMessageBytes: 16_777_216 }, checkEvery: 1_000 });
    expect(first.broadcast(new Uint8Array(6_000_000))).toBe('accepted');
    cluster.network.advanceUntil(() => second.arrivals.length > 0, 10_000);
    expect(second.arrivals[0]?.payload.length).toBe(6_000_000);
  });
});

describe('a segment from a peer', () => {
  it('is refused when it is too long to be passed on to a peer on another host', () => {
    const { cluster, first, second } = startPair();
    const overhead = segmentOf(new Uint8Array(1_000)).length - 1_000;
    sendRaw(first, second, segmentOf(new Uint8Array(MAX_FRAME_BYTES - overhead)));
    sendRaw(first, second, segmentOf(new Uint8Array(MAX_FRAME_BYTES - overhead + 1)));
    cluster.advance(100);
    expect(second.arrivals.length).toBe(1);
    expect(second.engine.metrics()).toMatchObject({ 'drop.malformed': 1, 'drop.too_long': 0 });
  });

  it('is passed on with one hop more, and otherwise in the same bytes', () => {
    const { cluster, first, second, third } = startThree();
    sendRaw(first, second, segmentOf(Uint8Array.of(7), { hops: 41 }));
    cluster.advance(10);
    expect(third.arrivals).toMatchObject([{ payload: Uint8Array.of(7), hops: 42, receivedFrom: second.id }]);
  });

  it('is handled but not passed on after the last hop', () => {
    const { cluster, first, second, third } = startThree();
    sendRaw(first, second, segmentOf(Uint8Array.of(7), { hops: MAX_HOPS }));
    cluster.advance(10);
    expect([second.arrivals.length, third.arrivals.length]).toEqual([1, 0]);
    expect(drops(second, 'hop_limit')).toBe(1);
  });

  it('is refused when its hops cannot be raised in place', () => {
    const { first, second } = startPair();
    const frame = segmentOf(Uint8Array.of(7), { hops: 5 });
    const inTwoBytes = Uint8Array.of(...frame.subarray(0, 2), 0xcc, 5, ...frame.subarray(3));
    sendRaw(first, second, inTwoBytes);
    expect(drops(second, 'malformed')).toBe(1);
  });

  it('is dropped when it is our own', () => {
    const { first, second } = startPair();
    sendRaw(first, second, segmentOf(Uint8Array.of(7), { origin: nodeIdToBytes(second.id) }));
    expect(drops(second, 'own_segment')).toBe(1);
  });

  it('is dropped when its origin has restarted', () => {
    const { cluster, first, second } = startPair();
    for (const boot of [5, 6, 5]) sendRaw(first, second, segmentOf(Uint8Array.of(boot), { boot }));
    cluster.advance(10);
    expect(second.arrivals.map(arrival => arrival.payload[0])).toEqual([5, 6]);
    expect(drops(second, 'stale_segment')).toBe(1);
  });

  it('of an earlier boot counts as lost only if it never arrived', () => {
    const { first, second } = startPair();
    for (const sequence of [1, 2, 9]) sendRaw(first, second, segmentOf(Uint8Array.of(1), { sequence }));
    sendRaw(first, second, segmentOf(Uint8Array.of(1), { boot: 6 }));
    expect(drops(second, 'segment_lost')).toBe(6);
  });

  it('is not handed on when its message is larger than we accept', () => {
    const { cluster, first, second } = startPair({ engine: { maxMessageBytes: 1_024 } });
    sendRaw(first, second, segmentOf(new Uint8Array(1_024)));
    sendRaw(first, second, segmentOf(new Uint8Array(1_025), { sequence: 2 }));
    cluster.advance(10);
    expect(second.arrivals.length).toBe(1);
    expect(drops(second, 'message_refused')).toBe(1);
  });
});

/** A node with two links that passes a stream from the one on to the other. */
function createForwarder() {
  const lab = new BroadcastLab();
  const feed = lab.link(1);
  const subscriber = lab.link(2);
  for (let sequence = 1; sequence <= 5; sequence++) lab.segment(feed, sequence, sequence);
  lab.segment(feed, 1, 6, { origin: OTHER });
  return { lab, subscriber };
}

/** A node with a subscriber, and a feed that did not subscribe to it, gets small messages from a link that is both. */
function forwarded({ options = {}, sequences = [1] } = {}) {
  const lab = new BroadcastLab(options);
  const [from, subscriber, feed] = [lab.link(1), lab.link(2), lab.feed(3)];
  from.roles.isFeed = true;
  for (const sequence of sequences) lab.segment(from, sequence, sequence);
  return { lab, from, feed, toSubscriber: takeFrom(subscriber).segments, toFeed: takeFrom(feed).segments };
}

describe('a small message of a quiet stream', () => {
  it('is forwarded to subscribers', () => {
    expect(forwarded()).toMatchObject({ toSubscriber: [1], toFeed: [] });
  });

  it('is passed on to all when a subscriber brought it before any feed did, unless that is its origin', () => {
    const toFeed = [1, 0x77].map(number => {
      const lab = new BroadcastLab();
      const feed = lab.feed(2);
      lab.segment(lab.link(number), 1, 1);
      return takeFrom(feed).segments;
    });
    expect(toFeed).toEqual([[1], []]);
  });

  it('goes to a feed that sent no copy, but only with the first IHAVEs', () => {
    const { lab, feed } = forwarded();
    lab.advanceTo(100);
    expect(takeFrom(feed)).toMatchObject({ segments: [1], ihaves: [{ newest: 1 }] });
    lab.advanceTo(900);
    takeFrom(feed);
    lab.advanceTo(2_000);
    expect(takeFrom(feed)).toMatchObject({ segments: [], ihaves: [{ newest: 1 }] });
  });

  it('goes to all links at its origin', () => {
    const lab = new BroadcastLab();
    const links = [lab.link(1), lab.feed(2)];
    lab.broadcast(new Uint8Array(10), undefined, 0);
    expect(links.map(link => takeFrom(link).segments)).toEqual([[1], [1]]);
  });

  it('is passed on to all when nodes have few feeds', () => {
    const options = { subscriptions: FEW_SUBSCRIPTIONS };
    expect(forwarded({ options })).toMatchObject({ toSubscriber: [1], toFeed: [1] });
  });

  it('goes to no feed while the budget is empty, whether the feeds have failed or are silent', () => {
    const lab = new BroadcastLab();
    pin(lab.context.gossipBudget, { canPay: () => false });
    const feed = lab.feed(2);
    lab.segment(lab.link(1), 1, 1);
    lab.advanceTo(100);
    expect(takeFrom(feed)).toMatchObject({ segments: [], ihaves: [{ newest: 1 }] });
  });

  it('is passed on to all once the stream is busy: each compares all its links', () => {
    const { toFeed } = forwarded({ sequences: [1, 2, 3, 4, 5, 6, 7] });
    expect(toFeed).toEqual([6, 7]);
  });

  it('is acknowledged to a first sender that expects a copy', () => {
    const { lab, from, feed } = forwarded();
    lab.segment(feed, 1, 5);
    lab.advanceTo(60_000);
    expect([from, feed].map(peer => takeFrom(peer).ihaves)).toMatchObject([[{ newest: 1 }], []]);
  });

  it('is not acknowledged to a feed, which expects no copy', () => {
    const lab = new BroadcastLab();
    const feed = lab.feed(1);
    lab.segment(feed, 1, 1);
    lab.advanceTo(60_000);
    expect(takeFrom(feed).ihaves).toEqual([]);
  });

  it('is always acknowledged to its origin', () => {
    for (const isFirst of [true, false]) {
      const lab = new BroadcastLab();
      const [origin, other] = [lab.feed(0x77), lab.feed(2)];
      for (const [i, from] of (isFirst ? [origin, other] : [other, origin]).entries()) lab.segment(from, 1, i);
      lab.advanceTo(60_000);
      expect(takeFrom(origin).ihaves).toMatchObject([{ newest: 1 }]);
    }
  });

  it('is acknowledged when a feed repeats its IHAVE', () => {
    const { lab, feed } = forwarded();
    lab.segment(feed, 1, 5);
    lab.advanceTo(100);
    takeFrom(feed);
    for (const now of [100, 250]) lab.ihave(feed, 1, now);
    lab.advanceTo(251);
    expect(takeFrom(feed).ihaves).toMatchObject([{ newest: 1 }]);
  });
});

describe('a link that prunes a stream', () => {
  it('has the queued segments of only that stream retracted', () => {
    const { lab, subscriber } = createForwarder();
    lab.requestMode(subscriber, ForwardingMode.silent, 0, 10);
    expect(lab.context.counters.segmentsRetracted).toBe(5);
    lab.advanceTo(30);
    expect(takeFrom(subscriber)).toMatchObject({ segments: [1], ihaves: [] });
  });

  it('gets an IHAVE if it is lazy', () => {
    const { lab, subscriber } = createForwarder();
    lab.requestMode(subscriber, ForwardingMode.lazy, 0, 10);
    lab.advanceTo(30);
    expect(takeFrom(subscriber)).toMatchObject({ segments: [1], ihaves: [{ newest: 5 }] });
  });

  it('still gets its retransmissions', () => {
    const { lab, subscriber } = createForwarder();
    lab.requestMode(subscriber, ForwardingMode.eager, 3, 10);
    takeFrom(subscriber);
    lab.peers.send(
      subscriber,
      Priority.repair,
      segmentOf(new Uint8Array(9), { origin: BROADCAST_ORIGIN, sequence: 2 }),
    );
    lab.requestMode(subscriber, ForwardingMode.silent, 0, 20);
    expect(takeFrom(subscriber).segments).toEqual([2]);
  });
});

it('losing the last eager link restores flooding and backpressure for local messages', () => {
  const lab = new BroadcastLab();
  const [taker, other] = [lab.link(1), lab.link(2)];
  const origin = nodeIdToBytes(lab.context.options.id);
  lab.requestMode(taker, ForwardingMode.eager, 0, 0, { origin });
  lab.requestMode(other, ForwardingMode.lazy, 0, 0, { origin });
  lab.peers.remove(taker);
  lab.dissemination.linkChanged(taker, 0);
  let accepted = 0;
  while (lab.broadcast(new Uint8Array(1_000), undefined, 0) === 'accepted' && accepted < 10_000) accepted++;
  expect(accepted).toBeLessThan(100);
  expect(takeFrom(other).segments.length).toBe(accepted);
});

describe('remote streams', () => {
  it('expire when idle, even if known only from an IHAVE', () => {
    const { cluster, first, second } = startPair({ checkEvery: 100 });
    sendRaw(first, second, pack([Frame.ihave, ORIGIN, 5, 3, 0]));
    expect(second.engine.metrics().origins).toBe(3);
    cluster.advance(ORIGIN_IDLE_MS + 20_000);
    // The local stream and the linked peer's stream remain.
    expect(second.engine.metrics()).toMatchObject({ origins: 2, streamsWithGaps: 0 });
  });
});
