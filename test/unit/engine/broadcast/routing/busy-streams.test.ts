import { beforeEach, describe, expect, it } from 'vitest';
import { Priority } from '../../../../../lib/engine/peers/outbox.js';
import { ForwardingMode, Frame } from '../../../../../lib/engine/wire/frame.js';
import { OfferKind } from '../../../../../lib/engine/wire/stream-control-frames.js';
import { frameReader, pin } from '../../../../support/engine/engine-lab.js';
import { pack } from '../../../../support/engine/insider.js';
import { BOOT, ORIGIN } from '../broadcast-lab.js';
import { GossipLab, ORIGIN_NUMBER, SELF, sentTo, silence } from '../gossip-lab.js';

const { eager, lazy, silent } = ForwardingMode;
const { standby, complete } = OfferKind;

let lab, a, b, c;

function start(options = {}) {
  lab = new GossipLab(options);
  [a, b, c] = [1, 2, 3].map(number => lab.link(number, { roundTripMs: 10 * number }));
  // An offer at the instant of connecting would count as older than the link.
  lab.pass(1);
}

beforeEach(() => start());

const modesTo = (...peers) => peers.map(peer => sentTo(peer).modes);
const offer = (peer, first, count, kind = 0) => lab.receive(peer, [Frame.offer, ORIGIN, BOOT, first, count, kind]);

/** The segments from `from` to `to` of a message that begins at `first`. */
function part(peer, first, count, from, to) {
  for (let sequence = from; sequence <= to; sequence++) lab.segment(peer, sequence, { index: sequence - first, count });
}

describe('a burst', () => {
  it.each([
    ['prunes a link at its 32nd duplicate', 32, 1, 1, [[lazy, 0]]],
    ['prunes no link before', 31, 1, 1, []],
    ['keeps the link that is nearest to the origin', 32, 2, 1, []],
  ])('%s', (_, duplicates, firstHops, secondHops, modes) => {
    lab.segments(a, 1, 40, { hops: firstHops });
    lab.segments(b, 1, duplicates, { hops: secondHops });
    expect(sentTo(b).modes).toEqual(modes);
  });

  it.each([
    ['is pruned itself', () => lab.dissemination.tree.prune(lab.stream.link(a), 0)],
    ['is no link any more', () => lab.unlink(a)],
  ])('keeps a link whose rival %s', (_, act) => {
    lab.batch(a, 1, 40);
    act();
    lab.batch(b, 1, 40);
    expect(sentTo(b).modes).toEqual([]);
  });

  it('keeps a link whose rival has fallen behind', () => {
    lab.batch(a, 1, 40);
    lab.batch(c, 41, 40);
    lab.unlink(c);
    lab.batch(b, 41, 40);
    expect(sentTo(b).modes).toEqual([]);
  });

  it('is no stream with a message every 2 ms', () => {
    for (let sequence = 1; sequence <= 40; sequence++) {
      lab.pass(2);
      for (const peer of [a, b]) lab.segment(peer, sequence);
    }
    expect(sentTo(b).modes).toEqual([]);
  });
});

describe('the interval of a stream', () => {
  it.each([
    // The pauses before each message, and the messages in the last frame.
    [[16, 32], 1, 18],
    [[16, 900], 1, 20],
    [[4, 900], 1, 6],
    [[64, 64], 3, 49],
  ])('after the pauses %j and %i messages at once is %i ms', (pauses, span, intervalMs) => {
    lab.segments(a, 1, 1);
    lab.stream.routing.heat = 4;
    lab.pass(pauses[0]);
    lab.segment(a, 2);
    lab.pass(pauses[1]);
    if (span > 1) lab.batch(a, 3, span);
    else lab.segment(a, 3);
    expect(lab.stream.routing.intervalMs).toBeCloseTo(intervalMs);
  });
});

it('a link’s timeliness counts its first copies, and the lag of its copies of the newest segment', () => {
  lab.segments(a, 1, 2);
  lab.pass(8);
  lab.segments(b, 1, 2);
  expect([a.timeliness, b.timeliness]).toMatchObject([
    { samples: 2, behindMs: 0 },
    { samples: 1, behindMs: 8 },
  ]);
});

it('a link’s timeliness counts the lag of its IHAVEs for a busy stream', () => {
  lab.segments(a, 1, 6);
  lab.pass(8);
  lab.ihave(b, 6);
  expect(b.timeliness).toMatchObject({ samples: 1, behindMs: 8 });
});

describe('a stream that saturates the way here', () => {
  it.each([
    ['for 200 ms after its last segment', 199, 0],
    ['but no longer', 200, 1],
  ])('ignores the IHAVEs of pruned links %s', (_, ms, gaps) => {
    lab.segment(a, 1);
    lab.dissemination.tree.prune(lab.stream.link(b), 0);
    lab.dissemination.tree.saturated(lab.stream, 0);
    lab.pass(ms);
    lab.ihave(b, 5);
    expect(lab.dissemination.metrics.streamsWithGaps).toBe(gaps);
  });

  it.each([
    ['small messages', () => {}, 2_000, 0],
    ['a source that is gone', () => lab.unlink(a), 0, 0],
    ['one large message', () => offer(a, 2, 10), 0, 0],
    ['a backlog of large messages', () => offer(a, 12, 10), 0, 2_000],
  ])('with %s is marked accordingly', (_, act, saturatedUntil, backloggedUntil) => {
    lab.segment(a, 1);
    act();
    lab.dissemination.tree.saturated(lab.stream, 0);
    expect(lab.stream.routing).toMatchObject({ saturatedUntil, backloggedUntil });
  });
});

const kindsTo = (...peers) => peers.map(peer => sentTo(peer).offers.map(([, , kind = 0]) => kind));

describe('an own message of 64 segments or more', () => {
  it.each([
    ['is offered to the two nearest links, and to the others as a standby', () => {}, [[standby], [0], [0], [standby]]],
    ['is not offered to an unresponsive link first', () => silence(a), [[0], [standby], [0], [standby]]],
    ['counts an eager link as one of the two', () => lab.requestMode(c, eager, SELF), [[standby], [0], [standby], []]],
  ])('%s', (_, act, kinds) => {
    lab.unlink(a);
    const first = lab.link(4, { roundTripMs: 25 });
    a = lab.link(5, { roundTripMs: 10 });
    act();
    lab.broadcast(undefined, 80_000);
    expect(kindsTo(first, a, b, c)).toEqual(kinds);
  });

  it('differs from a shorter one, which every link may take', () => {
    lab.broadcast(undefined, 60_000);
    expect(kindsTo(a, b, c)).toEqual([[0], [0], [0]]);
  });

  it('is offered neither to border links nor to zones that it is not for', () => {
    start({ strategy: 'hub-and-spoke' });
    const border = lab.withZones().link(4, { zone: 'east' });
    const west = lab.link(5, { zone: 'west', usesBridges: false });
    lab.broadcast(['east'], 80_000);
    expect(kindsTo(a, border, west)).toEqual([[0], [], []]);
  });

  it('is refused while unclaimed ones would leave the cache, until a link claims them', () => {
    start({ repairCache: { maxBytes: 150_000, maxAgeMs: 30_000 } });
    expect([1, 2].map(() => lab.broadcast(undefined, 80_000))).toEqual(['accepted', 'queue_full']);
    lab.requestMode(a, eager, SELF, 1);
    lab.requestMode(a, silent, SELF);
    expect(lab.broadcast(undefined, 80_000)).toBe('accepted');
  });
});

describe('a large message of another origin', () => {
  it.each([
    [
      64,
      [
        [1, 64],
        [1, 64, complete],
      ],
    ],
    [63, [[1, 63]]],
  ])('of %i segments is offered as %j', (count, offers) => {
    part(a, 1, count, 1, count);
    expect(sentTo(b).offers).toEqual(offers);
  });

  it('is offered although a later one has overtaken it', () => {
    part(a, 11, 10, 11, 11);
    part(a, 1, 10, 1, 2);
    expect(sentTo(b).offers).toEqual([
      [11, 10],
      [1, 10],
    ]);
  });

  it('is taken from a standby offer only if no forwarder offers it within two round trips and a stall', () => {
    const origin = lab.link(ORIGIN_NUMBER, { roundTripMs: 40 });
    lab.pass(1);
    offer(origin, 1, 64, standby);
    lab.pass(80 + 130 - 1);
    expect(modesTo(origin)).toEqual([[]]);
    lab.pass(1);
    expect(modesTo(origin)).toEqual([[[eager, 1]]]);
  });

  it('is taken from a forwarder that follows the standby offer', () => {
    offer(a, 1, 64, standby);
    offer(b, 1, 64);
    expect(modesTo(a, b)).toEqual([[], [[eager, 1]]]);
  });

  it('is not requested while it queues behind an earlier one', () => {
    offer(a, 1, 10);
    offer(b, 11, 10);
    lab.drain();
    for (let sequence = 1; sequence <= 5; sequence++) {
      lab.pass(100);
      part(a, 1, 10, sequence, sequence);
    }
    expect(modesTo(a, b)).toEqual([[], []]);
  });

  describe('that another link has in full', () => {
    beforeEach(() => {
      offer(a, 1, 64);
      part(a, 1, 64, 1, 5);
      for (const peer of [b, c]) offer(peer, 1, 64, complete);
      lab.drain();
    });

    it('changes its source after 500 ms, and can do so again', () => {
      lab.pass(499);
      expect(modesTo(a, b)).toEqual([[], []]);
      lab.pass(1);
      expect(modesTo(a, b, c)).toEqual([[[lazy, 0]], [[eager, 6]], []]);
      offer(c, 1, 64, complete);
      lab.pass(500);
      expect(modesTo(b, c)).toEqual([[[lazy, 0]], [[eager, 6]]]);
    });

    it.each([
      ['its middle has arrived', () => part(a, 1, 64, 33, 33)],
      ['that link has ended', () => lab.unlink(b)],
      ['this node’s own link has a backlog', () => (lab.stream.routing.backloggedUntil = 2_000)],
      [
        'that link has become the source',
        () => [
          lab.dissemination.tree.prune(lab.stream.link(a), 0),
          lab.dissemination.tree.graft(lab.stream.link(b), 0),
        ],
      ],
      ['its origin has restarted', () => lab.segment(a, 1, { boot: BOOT + 1 })],
    ])('keeps its source if %s', (_, act) => {
      act();
      lab.drain();
      lab.pass(500);
      expect(modesTo(a, b)).toEqual([[], []]);
    });
  });
});

const startsTo = peer => sentTo(peer).ihaves;

describe('a new link', () => {
  it('is told where the own stream stood, with each heartbeat until a later one is answered', () => {
    const { streamStarts } = lab.dissemination;
    const afterHeartbeat = () => {
      streamStarts.heartbeatSent(a, 9);
      return startsTo(a);
    };
    lab.broadcast();
    for (let i = 0; i < 2; i++) lab.dissemination.linkChanged(a, 5);
    expect(startsTo(a)).toEqual([1]);
    lab.broadcast();
    streamStarts.heartbeatAnswered(a, 5);
    expect(afterHeartbeat()).toEqual([1]);
    streamStarts.heartbeatAnswered(a, 9);
    expect(afterHeartbeat()).toEqual([]);
  });

  it('is told with its first heartbeat, unlike a peer that is no link', () => {
    lab.unlink(b);
    for (const peer of [a, b]) lab.dissemination.streamStarts.heartbeatSent(peer, 0);
    expect([a, b].map(startsTo)).toEqual([[0], []]);
  });

  it('that is the origin makes this node expect all after its position, although later segments came first', () => {
    const origin = lab.link(ORIGIN_NUMBER, { roundTripMs: 50 });
    lab.segment(a, 9);
    lab.ihave(b, 3);
    expect(lab.stream.window.expectedFrom).toBe(9);
    lab.ihave(origin, 5);
    expect(lab.stream.window.expectedFrom).toBe(6);
  });
});

describe('a prune', () => {
  it('retracts nothing while the link’s earlier prunes have used up their share of the CPU', () => {
    const retractedAfter = ms => {
      const before = lab.counters.segmentsRetracted;
      lab.pass(ms);
      lab.requestMode(b, eager);
      const first = lab.stream.newest + 1;
      lab.segments(a, first, first + 1);
      lab.requestMode(b, lazy);
      return lab.counters.segmentsRetracted - before;
    };
    lab.segment(a, 1);
    lab.drain();
    // Each of 6,000 queued frames costs 0.01 ms, of which 50 ms are free.
    const frame = lab.dissemination.cache.get(lab.stream, 1);
    for (let i = 0; i < 6_000; i++) b.outbox.push(Priority.event, frame, lab.stream.lane);
    lab.requestMode(b, lazy);
    expect([retractedAfter(9), retractedAfter(1)]).toEqual([0, 4]);
  });
});

describe('the origin', () => {
  it.each([
    ['small', 1, [2]],
    ['large', 10, []],
  ])('gets an IHAVE for the duplicate of a %s message: %i, %j', (_, count, ihaves) => {
    const origin = lab.link(ORIGIN_NUMBER);
    for (const from of [a, origin]) lab.segment(from, 2, { index: count > 1 ? 1 : 0, count });
    lab.pass(100);
    expect(sentTo(origin).ihaves).toEqual(ihaves);
  });

  it('gets none of its segments back', () => {
    const origin = lab.link(ORIGIN_NUMBER);
    lab.segment(a, 1);
    expect([origin, b].map(peer => sentTo(peer).segments)).toEqual([[], [1]]);
  });
});

it('a batch that is too long for a link’s datagrams is sent to it message by message', () => {
  pin(b.datagramSize, { frameBytes: 500 });
  lab.batch(a, 1, 200);
  expect([b, c].map(peer => sentTo(peer).segments.length)).toEqual([200, 0]);
});

it('an IHAVE with further elements of a later version is read to its end', () => {
  const { reader, length } = frameReader([Frame.ihave, ORIGIN, BOOT, 1, 0, 'x', 'y']);
  lab.dissemination.onIhave(a, reader, length, lab.now);
  expect([reader.failed, reader.position]).toEqual([false, pack([Frame.ihave, ORIGIN, BOOT, 1, 0, 'x', 'y']).length]);
});

it('a peer that is gone is not sent the start of the own stream or its queued IHAVE', () => {
  lab.dissemination.linkChanged(b, lab.now);
  lab.requestMode(b, lazy, SELF);
  lab.broadcast();
  lab.peers.remove(b);
  lab.dissemination.linkChanged(b, lab.now);
  lab.dissemination.streamStarts.heartbeatSent(b, lab.now);
  lab.pass(100);
  expect(sentTo(b).frames).toEqual([]);
});
