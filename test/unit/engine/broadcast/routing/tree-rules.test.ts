import { beforeEach, describe, expect, it } from 'vitest';
import { LARGE_TREE_IDLE_MS } from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { Priority } from '../../../../../lib/engine/peers/outbox.js';
import { ForwardingMode, Frame } from '../../../../../lib/engine/wire/frame.js';
import { BOOT, ORIGIN } from '../broadcast-lab.js';
import { GossipLab, ORIGIN_NUMBER, SELF, sentTo } from '../gossip-lab.js';
import { pin } from '../../../../support/engine/engine-lab.js';

const { eager, lazy, silent } = ForwardingMode;

let lab, tree, a, b;

function start(options = {}, linkOptions = {}) {
  lab = new GossipLab(options);
  ({ tree } = lab.dissemination);
  [a, b] = [1, 2].map(number => lab.link(number, linkOptions));
  lab.pass(1_000);
}

beforeEach(() => start());

const linkOf = peer => lab.stream.link(peer);
const offer = (peer, first, count) => lab.receive(peer, [Frame.offer, ORIGIN, BOOT, first, count]);
const largeSegment = (peer, sequence, first = 1) => lab.segment(peer, sequence, { index: sequence - first, count: 10 });

/** Takes what the peer is sent within this time. */
function sentIn(ms, peer) {
  lab.pass(ms);
  return sentTo(peer);
}

/** Each of the peers brings a new segment, every 30 ms. */
function flow(count, ...peers) {
  for (let i = 0; i < count; i++) {
    lab.pass(30);
    const sequence = (lab.stream?.newest ?? 0) + 1;
    for (const peer of peers) lab.segment(peer, sequence);
  }
}

describe('a busy stream', () => {
  it('smooths its share of retransmitted segments', () => {
    lab.segments(a, 1, 6);
    tree.arrived(lab.stream, linkOf(a), 7, true, lab.now, 16);
    tree.arrived(lab.stream, linkOf(a), 8, false, lab.now, 8);
    expect(lab.stream.routing.repairedRatio).toBe(0.5 * 0.75);
  });

  it.each([
    ['grafts a link at every third retransmission', false, 2],
    ['grafts no link for retransmissions while it saturates the way here', true, 0],
  ])('%s', (_, isSaturated, grafts) => {
    lab.segments(a, 1, 6);
    if (isSaturated) tree.saturated(lab.stream, lab.now);
    for (let sequence = 7; sequence < 14; sequence++) tree.arrived(lab.stream, linkOf(b), sequence, true, lab.now);
    expect(sentTo(b).modes).toHaveLength(grafts);
  });

  it('compares a pruned link’s IHAVEs with the arrivals, anew after a graft', () => {
    lab.segments(a, 1, 6);
    tree.prune(linkOf(b), lab.now);
    lab.pass(12);
    lab.receive(b, [Frame.ihave, ORIGIN, BOOT, 6, 4_000]);
    expect(linkOf(b).comparison).toMatchObject({ count: 1, behindMs: 8 });
    lab.ihave(b, 8);
    lab.pass(16);
    lab.segments(a, 7, 8);
    expect(linkOf(b).comparison).toMatchObject({ count: 2, leadMs: 2 });
    tree.graft(linkOf(b), lab.now);
    expect(linkOf(b).comparison).toMatchObject({ count: 0, leadMs: 0 });
  });

  it.each([
    [44, []],
    [45, [[eager, 7]]],
  ])('that has paused for %i ms of its usual 30 answers an IHAVE that is ahead with %j', (ms, modes) => {
    flow(6, a);
    tree.prune(linkOf(b), lab.now);
    lab.pass(ms);
    lab.drain();
    lab.ihave(b, 9);
    expect(sentTo(b).modes).toEqual(modes);
  });

  it('repeats a graft only for an IHAVE of a segment that has not come', () => {
    lab.segment(a, 1);
    tree.graft(linkOf(b), lab.now);
    lab.pass(100);
    lab.drain();
    lab.ihave(b, 1);
    expect(sentTo(b).modes).toEqual([]);
    lab.ihave(b, 2);
    expect(sentTo(b).modes).toEqual([[eager, 0]]);
  });

  it('grafts a link without a mode that announces what it should have sent', () => {
    lab.segments(a, 1, 6);
    lab.ihave(b, 7);
    expect(sentTo(b).modes).toEqual([[eager, 0]]);
  });

  it('requests no mode of a border link, nor of a zone that does not get its messages', () => {
    start({ strategy: 'hub-and-spoke' });
    const border = lab.withZones().link(3, { zone: 'east', bridge: 1 });
    lab.segments(a, 1, 6);
    tree.graft(linkOf(border), lab.now);
    expect(sentTo(border).modes).toEqual([]);

    start({ strategy: 'uniform' });
    lab.unlink(b);
    const [west, east] = ['west', 'east'].map((zone, i) => lab.withZones().link(3 + i, { zone }));
    lab.segment(a, 1, { zones: ['east'] });
    for (const peer of [west, east]) tree.prune(linkOf(peer), lab.now);
    lab.drain();
    lab.unlink(a);
    lab.dissemination.linkChanged(a, lab.now);
    expect([west, east].map(peer => sentTo(peer).modes)).toEqual([[], [[eager, 0]]]);
  });

  it('starts its choices and its measurements of links anew after it was quiet', () => {
    flow(20, a, b);
    Object.assign(linkOf(b), { burstDuplicates: 9 });
    lab.stream.routing.starved = 2;
    lab.pass(12_000);
    lab.segment(a, 21);
    expect(lab.stream.routing).toMatchObject({ choices: 0, timedAtChoice: 0, starved: 0, arrivalTimes: undefined });
    expect([linkOf(b).burstDuplicates, linkOf(b).minHops]).toEqual([0, 127]);
  });
});

describe('an IHAVE of another link opens no gap during a burst', () => {
  it.each([
    ['from a nearby origin', () => {}, 0],
    ['unless the origin is pruned', origin => tree.prune(linkOf(origin), lab.now), 1],
    ['unless the stream is slow', () => (lab.stream.routing.intervalMs = 50), 1],
  ])('%s', (_, act, gaps) => {
    const origin = lab.link(ORIGIN_NUMBER, { roundTripMs: 1 });
    lab.segment(a, 1);
    lab.segment(a, 2);
    act(origin);
    lab.segment(origin, 3);
    lab.ihave(a, 9);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(gaps);
    lab.ihave(origin, 9);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(1);
  });

  it('unless the burst comes from a nearby forwarder', () => {
    start({}, { roundTripMs: 1 });
    lab.segments(a, 1, 3);
    lab.ihave(b, 9);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(1);
  });
});

describe('the own stream', () => {
  it.each([
    ['floods again when its last eager link ends', silent, 1],
    ['keeps its modes while another link is eager', eager, 0],
  ])('%s', (_, mode, copies) => {
    const pruned = lab.link(3);
    for (let i = 0; i < 6; i++) lab.broadcast();
    lab.requestMode(pruned, silent, SELF);
    lab.requestMode(b, mode, SELF);
    lab.unlink(a);
    lab.dissemination.linkChanged(a, lab.now);
    lab.drain();
    lab.broadcast();
    expect(sentTo(pruned).segments).toHaveLength(copies);
  });

  it('serves a link’s grafts from the cache once in 50 ms', () => {
    lab.broadcast();
    const counts = [0, 49, 1].map(ms => {
      lab.pass(ms);
      lab.drain();
      lab.requestMode(a, eager, SELF, 1);
      return sentTo(a).segments.length;
    });
    expect(counts).toEqual([1, 0, 1]);
  });

  it('keeps its queued segments when a link grafts it', () => {
    lab.broadcast();
    lab.requestMode(a, eager, SELF);
    expect(sentTo(a).segments).toEqual([1]);
  });

  it('lets a small message overtake a longer one, each with one hop', () => {
    lab.broadcast(undefined, 2_000);
    lab.broadcast();
    const { lane } = lab.dissemination.streams.own;
    expect([Priority.event, Priority.bulk].map(priority => a.outbox.framesIn(priority, lane).length)).toEqual([1, 2]);
    expect(sentTo(a).frames.map(([, hops]) => hops)).toEqual([1, 1, 1]);
  });

  it('has batches of 256 messages at most, and splits a message whose zones do not fit beside it', () => {
    for (let i = 0; i < 257; i++) lab.dissemination.broadcast(new Uint8Array(0), undefined, lab.now);
    expect(sentTo(a).batches).toEqual([[1, 256]]);
    lab.broadcast(
      ['a', 'b', 'c'].map(letter => letter.repeat(60)),
      1_000,
    );
    expect(lab.dissemination.lastSequence).toBe(259);
  });

  it.each([
    [['east'], ['east']],
    [['\0channel'], undefined],
  ])('repeats the zones %j of a long message as %j', (zones, repeated) => {
    lab.broadcast(zones, 2_000);
    const [first, second] = sentTo(a).frames;
    expect([first[8], second[7]]).toEqual([zones, repeated]);
  });

  it('waits for a full link to its zones, although one to another zone has room', () => {
    lab.unlink(b);
    lab.withZones().link(3, { zone: 'west' });
    a.outbox.push(Priority.unicast, new Uint8Array(2_000_000));
    expect([lab.broadcast(['here']), lab.broadcast()]).toEqual(['queue_full', 'accepted']);
  });

  it('waits while all links are full, even if none of them sets the pace', () => {
    pin(lab.dissemination.backpressure, { setsPace: () => false });
    for (const peer of [a, b]) peer.outbox.push(Priority.unicast, new Uint8Array(2_000_000));
    expect(lab.broadcast()).toBe('queue_full');
  });
});

describe('a quiet stream’s segment goes to a feed', () => {
  beforeEach(() => start({}, { isFeed: true }));

  it('with the first IHAVE, and is counted', () => {
    lab.segment(a, 1);
    expect([sentIn(0, b).segments, sentIn(100, b).segments, lab.counters.segmentsSent]).toEqual([[], [1], 1]);
  });

  it('at once if the stream has forwarding modes, and not again', () => {
    lab.segments(a, 1, 3);
    lab.requestMode(a, lazy);
    lab.segment(a, 4);
    expect([sentIn(0, b).segments, sentIn(100, b)]).toMatchObject([[4], { segments: [], ihaves: [4] }]);
  });

  it.each([
    ['that is a subscriber too', () => (b.roles.isSubscriber = true)],
    ['where nodes have few feeds', () => start({ subscriptions: 3 }, { isFeed: true })],
  ])('%s only once', (_, act) => {
    act();
    lab.segment(a, 1);
    expect([sentIn(0, b).segments, sentIn(100, b)]).toMatchObject([[1], { segments: [], ihaves: [1] }]);
  });

  it('only once if it is an own one', () => {
    lab.broadcast();
    expect([sentIn(0, b).segments, sentIn(100, b)]).toMatchObject([[1], { segments: [], ihaves: [1] }]);
  });

  it('not at all if it is part of a longer message', () => {
    lab.segment(a, 1, { count: 2 });
    expect(sentIn(100, b)).toMatchObject({ segments: [], ihaves: [1] });
  });

  it('not at all if the feed connected after it arrived', () => {
    lab.segment(a, 1);
    lab.pass(1);
    expect(sentIn(100, lab.link(3, { isFeed: true }))).toMatchObject({ segments: [], ihaves: [1] });
  });

  it('not at all if the feed has it, and only repeats its IHAVE', () => {
    lab.segment(a, 1);
    for (let i = 0; i < 2; i++) lab.ihave(b, 1);
    expect(sentIn(0, b)).toMatchObject({ segments: [], ihaves: [1] });
  });

  it('not at once for being restricted, unless all links take markers', () => {
    lab.segment(a, 1, { zones: ['here'] });
    lab.withZones().segment(a, 2);
    lab.segment(a, 3, { zones: ['here'] });
    expect(sentIn(0, b).segments).toEqual([3]);
  });
});

describe('an IHAVE', () => {
  it('that is repeated for an earlier segment gets no answer', () => {
    lab.segments(a, 1, 2);
    lab.drain();
    for (let i = 0; i < 2; i++) lab.ihave(b, 1);
    expect(sentIn(0, b).ihaves).toEqual([]);
  });

  it('reaches a link that is added after the others have the segment, in the next round', () => {
    lab.broadcast();
    for (const peer of [a, b]) lab.ihave(peer, 1, SELF);
    lab.pass(300);
    const added = lab.link(3);
    lab.dissemination.linkAdded(lab.now);
    expect([sentIn(700, added).ihaves, sentIn(25, added).ihaves]).toEqual([[], [1]]);
  });
});

describe('a large message', () => {
  it('that came without an offer is requested to its end when it stalls', () => {
    largeSegment(a, 1);
    expect([sentIn(159, a).nacks, sentIn(1, a).nacks]).toEqual([[], [[2, 9]]]);
  });

  it.each([
    [10, 0],
    [11, 1],
  ])('that is arriving makes an IHAVE for sequence %i open %i gaps', (sequence, gaps) => {
    largeSegment(a, 1);
    lab.ihave(b, sequence);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(gaps);
  });

  it('that has paused makes an IHAVE for it open a gap', () => {
    largeSegment(a, 1);
    lab.pass(20);
    lab.ihave(b, 10);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(1);
  });

  it('is expected although a later small one began the stream', () => {
    lab.segment(a, 11);
    offer(b, 1, 10);
    expect(lab.stream.window.expectedFrom).toBe(1);
  });

  it('is offered to a link that holds only earlier or later sequences', () => {
    const c = lab.link(3);
    lab.segment(b, 1);
    lab.segment(c, 12);
    lab.drain();
    largeSegment(a, 2, 2);
    expect([a, b, c].map(peer => sentTo(peer).offers)).toEqual([[], [[2, 10]], [[2, 10]]]);
  });

  it.each([
    ['its first segment has arrived', 1],
    ['it has begun without its first segment', 2],
  ])('is not grafted when %s', (_, sequence) => {
    largeSegment(a, sequence);
    offer(b, 1, 10);
    expect(sentTo(b).modes).toEqual([]);
  });

  it('is not grafted when it is complete, and a later one has begun', () => {
    for (let sequence = 1; sequence <= 10; sequence++) largeSegment(a, sequence);
    largeSegment(a, 11, 11);
    offer(b, 1, 10);
    expect(sentTo(b).modes).toEqual([]);
  });

  it('is grafted from another link when its eager link has ended', () => {
    offer(a, 1, 10);
    lab.unlink(a);
    offer(b, 1, 10);
    expect(sentTo(b).modes).toEqual([[eager, 1]]);
  });

  it('that does not begin is grafted again only from links that have offered it', () => {
    const c = lab.link(3);
    lab.segment(b, 1);
    for (const peer of [a, c]) offer(peer, 2, 10);
    lab.unlink(c);
    lab.drain();
    lab.pass(400);
    expect([a, b, c].map(peer => sentTo(peer).modes.length)).toEqual([2, 0, 0]);
  });

  it.each([
    ['is not grafted again while a backlog keeps arriving', true, 0],
    ['is grafted again although small messages keep arriving', false, 2],
  ])('%s', (_, isBacklogged, grafts) => {
    lab.segment(a, 1);
    offer(a, 20, 10);
    if (isBacklogged) tree.saturated(lab.stream, lab.now);
    lab.drain();
    for (let sequence = 2; sequence <= 4; sequence++) {
      lab.pass(100);
      lab.segment(a, sequence);
    }
    expect(sentTo(a).modes).toHaveLength(grafts);
  });

  it('has a lost prune repeated at a duplicate', () => {
    largeSegment(a, 1);
    tree.prune(linkOf(b), lab.now);
    lab.pass(100);
    lab.drain();
    largeSegment(b, 1);
    expect(sentTo(b).modes).toEqual([[lazy, 0]]);
  });

  it('follows the modes of the last one only within a minute', () => {
    const copiesAfter = (ms, first) => {
      lab.pass(ms);
      lab.drain();
      for (let sequence = first; sequence < first + 10; sequence++) largeSegment(a, sequence, first);
      return sentTo(b).segments.length;
    };
    copiesAfter(0, 1);
    lab.requestMode(b, eager);
    expect([copiesAfter(LARGE_TREE_IDLE_MS, 11), copiesAfter(LARGE_TREE_IDLE_MS + 1, 21)]).toEqual([10, 0]);
  });

  it('moves the position when it is offered or announced', () => {
    const { positions } = lab.dissemination.streams;
    lab.segment(a, 1);
    const changes = [() => lab.ihave(a, 2), () => offer(a, 5, 10)].map(act => {
      positions.takeChanged();
      act();
      return positions.takeChanged().length;
    });
    expect(changes).toEqual([1, 1]);
  });
});

describe('an own large message', () => {
  beforeEach(() => start({ repairCache: { maxBytes: 10_000, maxAgeMs: 30_000 } }));

  it('holds the next one back for a second while it is unclaimed, even if the cache is too small for one', () => {
    const results = [0, 999, 1].map(ms => {
      lab.pass(ms);
      return lab.broadcast(undefined, 10_000);
    });
    expect(results).toEqual(['accepted', 'queue_full', 'accepted']);
  });

  it('holds no small one back', () => {
    expect([lab.broadcast(undefined, 10_000), lab.broadcast()]).toEqual(['accepted', 'accepted']);
  });

  it('holds none back if an eager link takes it, even when that link is pruned later', () => {
    lab.requestMode(a, eager, SELF);
    lab.broadcast(undefined, 10_000);
    lab.requestMode(a, silent, SELF);
    expect(lab.broadcast(undefined, 10_000)).toBe('accepted');
  });

  it('waits for room on its eager link even if it is forced', () => {
    lab.requestMode(a, eager, SELF);
    a.outbox.push(Priority.unicast, new Uint8Array(4_190_000));
    expect(lab.dissemination.broadcast(new Uint8Array(10_000), undefined, lab.now, true)).toBe('queue_full');
  });

  it('is accepted if no link leads to its zones', () => {
    start({}, { zone: 'west' });
    expect(lab.withZones().broadcast(['east'], 10_000)).toBe('accepted');
  });
});
