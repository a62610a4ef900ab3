import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { ForwardingMode, Frame } from '../../../../lib/engine/wire/frame.js';
import { frameReader, idOf } from '../../../support/engine/engine-lab.js';
import { ORIGIN } from '../broadcast/broadcast-lab.js';
import { ORIGIN_ID, ORIGIN_NUMBER, SELF, SELF_ID, silence } from '../broadcast/gossip-lab.js';
import { FlowLab, loadOf, pollsTo, reportsTo } from './flow-lab.js';

let lab, source, load;

/** With more than 32 members, the node is not among those that answer every poll. */
function start({ members = 0, originZone = 'here', ...options } = {}) {
  load = undefined;
  const id = members > 0 ? `${SELF_ID.slice(0, -4)}ffff` : SELF_ID;
  lab = new FlowLab({ id, strategy: 'uniform', handlerLoad: () => load, ...options });
  lab.know(ORIGIN_NUMBER, originZone);
  for (let i = 1; i < members; i++) lab.know(0x100 + i);
  source = lab.link(1);
  lab.segment(source, 1);
}

function reportsIn(ms) {
  lab.pass(ms);
  return reportsTo(source);
}

beforeEach(() => start());

const answersToRoundOneAfter = ms => {
  lab.pass(ms);
  lab.poll(source, 1, { round: 1 });
  return reportsTo(source).length;
};

describe('a poll', () => {
  it('is passed on to other subscribers once per round, with what this node holds', () => {
    const others = [lab.link(2), lab.link(3, { isFeed: true }), lab.link(ORIGIN_NUMBER)];
    for (const round of [2, 2, 1]) lab.poll(source, 9, { round });
    expect([source, ...others].map(pollsTo)).toEqual([
      [],
      [{ origin: ORIGIN_ID, round: 2, sequence: 9, held: 1, leftBehind: [] }],
      [],
      [],
    ]);
  });

  it('of an unknown stream is passed on, but not answered', () => {
    const subscriber = lab.link(2);
    lab.poll(source, 9, { origin: idOf(0x55) });
    expect(pollsTo(subscriber)).toMatchObject([{ held: 0 }]);
    expect(reportsIn(500)).toEqual([]);
  });

  it('also goes to the links that take the stream from this node, even to its sender', () => {
    const [grafted, pruned] = [2, 3].map(number => lab.link(number, { isFeed: true }));
    for (const peer of [source, grafted]) lab.requestMode(peer, ForwardingMode.eager);
    lab.requestMode(pruned, ForwardingMode.lazy);
    lab.poll(source, 1);
    expect([source, grafted, pruned].map(peer => pollsTo(peer).length)).toEqual([1, 1, 0]);
  });

  it('crosses only the bridge of its origin', () => {
    start({ strategy: 'hub-and-spoke' });
    const bridges = [1, 2].map(bridge => lab.withZones().link(1 + bridge, { zone: 'far', bridge }));
    lab.poll(source, 1);
    expect(bridges.map(peer => pollsTo(peer).length)).toEqual([1, 0]);
  });

  it('for some zones enters no other', () => {
    const links = ['east', 'west'].map((zone, i) => lab.withZones().link(2 + i, { zone }));
    lab.poll(source, 1, { zones: ['east'] });
    expect(links.map(peer => pollsTo(peer).length)).toEqual([1, 0]);
  });

  it.each([
    ['here', 'east', 1],
    ['east', 'here', 1],
    ['east', 'east', 0],
  ])('for the zone %s from an origin in the zone %s gets %i answers', (zone, originZone, count) => {
    start({ originZone });
    lab.poll(source, 1, { zones: [zone] });
    expect(reportsTo(source)).toHaveLength(count);
  });

  it('of this node is ignored', () => {
    const subscriber = lab.link(2);
    lab.poll(source, 1, { origin: SELF_ID });
    expect(pollsTo(subscriber)).toEqual([]);
  });

  it('shows what a link holds, even as a duplicate, but not what another peer does', () => {
    const [link, peer] = [lab.link(2), lab.meet(3)];
    for (const from of [source, link, peer]) lab.poll(from, 9, { round: 1, held: 7 });
    expect([link, peer].map(each => lab.stream.links.get(each)?.held)).toEqual([7, undefined]);
  });

  it('tells the host if it names this node as left behind', () => {
    lab.events();
    lab.poll(source, 1, { leftBehind: [idOf(2)] });
    lab.poll(source, 1, { leftBehind: [SELF_ID] });
    expect(lab.events()).toEqual([{ type: 'left_behind', origin: ORIGIN_ID }]);
  });

  it('makes its origin count as busy for 1.5 s', () => {
    lab.poll(source, 9);
    lab.poll(source, 9, { origin: idOf(0x55) });
    lab.pass(1_490);
    expect(lab.reporter.busyOrigins).toBe(2);
    lab.pass(40);
    expect(lab.reporter.busyOrigins).toBe(0);
  });

  it('is forgotten after 10 s', () => {
    expect([0, 9_999, 1].map(answersToRoundOneAfter)).toEqual([1, 0, 1]);
  });

  it('is dropped and counted when 1,024 other origins are watched', () => {
    for (let i = 0; i < 1_024; i++) lab.poll(source, 1, { origin: idOf(0x1000 + i) });
    expect(lab.counters.drops.origins_full).toBe(0);
    lab.poll(source, 1);
    expect([lab.counters.drops.origins_full, reportsTo(source)]).toEqual([1, []]);
  });
});

describe('a listener in the sample', () => {
  it('answers each poll', () => {
    lab.poll(source, 1);
    lab.poll(source, 1);
    const report = { hops: 1, origin: ORIGIN_ID, listener: SELF_ID, settled: 1, isSampled: true };
    expect(reportsIn(2_000)).toMatchObject([report, report]);
  });

  it.each([
    [0, [1_025]],
    [33, []],
  ])('reports each 1,024 sequences unasked: with %i members %j', (members, settled) => {
    start({ members });
    lab.poll(source, 1);
    lab.drain();
    for (let first = 2; first < 1_025; first += 93) lab.batch(source, first, 93);
    expect(reportsIn(23)).toEqual([]);
    lab.segment(source, 1_025);
    expect(reportsIn(100).map(report => report.settled)).toEqual(settled);
  });

  it('reports once when the polled sequences have arrived', () => {
    lab.poll(source, 2);
    lab.drain();
    expect(reportsIn(50)).toEqual([]);
    lab.segment(source, 2);
    expect(reportsIn(500)).toMatchObject([{ settled: 2 }]);
  });

  it('is any member of a cluster of 32', () => {
    start({ members: 32 });
    lab.poll(source, 1);
    expect(reportsTo(source)).toHaveLength(1);
  });
});

describe('a listener outside the sample', () => {
  beforeEach(() => start({ members: 33 }));

  it('is silent while it keeps up', () => {
    lab.poll(source, 1);
    expect(reportsIn(500)).toEqual([]);
  });

  it.each([
    [33, 115],
    [400, 207],
  ])('among %i members reports every %i ms while it is behind, for longer than it is polled', (members, intervalMs) => {
    start({ members });
    lab.poll(source, 100);
    expect(reportsIn(200)).toEqual([]);
    reportsIn(2_000);
    expect(reportsIn(10 * intervalMs)).toHaveLength(10);
  });

  it('reports the end of a backlog, and then answers polls every 100 ms', () => {
    load = loadOf({ room: 3 });
    lab.reporter.handlersBehind(ORIGIN_ID, 0);
    expect(reportsTo(source)).toMatchObject([{ handlers: [0, 3], isSampled: false }]);
    load = loadOf();
    expect(reportsIn(23)).toMatchObject([{ handlers: undefined }]);
    const answersAfter = ms => {
      lab.pass(ms);
      lab.poll(source, 1);
      return reportsTo(source).length;
    };
    expect([99, 1, 99].map(answersAfter)).toEqual([0, 1, 0]);
  });

  it('keeps reporting a backlog of its handlers without polls', () => {
    load = loadOf({ room: 3 });
    lab.reporter.handlersBehind(ORIGIN_ID, 0);
    reportsIn(11_000);
    expect(reportsIn(115)).toHaveLength(1);
  });

  it('reports no backlog for an unknown stream', () => {
    lab.reporter.handlersBehind(idOf(0x55), 0);
    expect(reportsIn(100)).toEqual([]);
  });
});

it.each([
  ['keeps to one source', [], true],
  ['looks for other sources if it was left behind', [SELF_ID], false],
])('a listener whose link is saturated %s', (_, leftBehind, isSaturated) => {
  lab.poll(source, 100, { leftBehind });
  lab.pass(1_000);
  expect(lab.stream.routing.saturatedUntil > lab.now).toBe(isSaturated);
  lab.pass(600);
  expect(lab.stream.routing.saturatedUntil).toBeGreaterThan(lab.now);
});

function receive(hops = 1, origin = ORIGIN) {
  const { reader, length } = frameReader([
    Frame.progress,
    hops,
    origin,
    nodeIdToBytes(idOf(9)),
    5,
    5,
    null,
    null,
    0,
    0,
    0,
  ]);
  lab.reporter.onProgress(reader, length);
}

describe('another listener’s report', () => {
  it('goes to the origin, else to the link that brought its poll, else to the source of its stream', () => {
    const [origin, parent] = [lab.link(ORIGIN_NUMBER), lab.link(2)];
    lab.poll(parent, 1);
    const ways = () => {
      lab.drain();
      receive();
      return [origin, parent, source].map(peer => reportsTo(peer).length);
    };
    expect(ways()).toEqual([1, 0, 0]);
    silence(origin);
    expect(ways()).toEqual([0, 1, 0]);
    lab.peers.remove(parent);
    expect(ways()).toEqual([0, 0, 1]);
    lab.peers.remove(source);
    expect(ways()).toEqual([0, 0, 0]);
  });

  it('does not take a session with the origin that is no link', () => {
    lab.unlink(lab.link(ORIGIN_NUMBER));
    receive();
    expect(reportsTo(source)).toHaveLength(1);
  });

  it('is dropped after 16 hops', () => {
    receive(15);
    receive(16);
    expect(reportsTo(source)).toMatchObject([{ hops: 16, listener: idOf(9) }]);
    expect(lab.counters.drops.hop_limit).toBe(1);
  });

  it('goes to the host if this node is the origin', () => {
    lab.events();
    receive(1, SELF);
    expect(lab.events()).toMatchObject([{ type: 'progress', progress: { listener: idOf(9), settled: 5 } }]);
  });
});

it('a listener that keeps up does not count its link as saturated', () => {
  lab.poll(source, 1);
  lab.pass(500);
  expect(lab.stream.routing.saturatedUntil).toBe(0);
});

it('an origin is watched from its last poll on, and idle handlers do not prolong that', () => {
  load = loadOf();
  lab.pass(20_000);
  lab.poll(source, 1);
  lab.pass(9_999);
  lab.poll(source, 1, { round: 1 });
  expect(reportsIn(1)).toHaveLength(1);
  lab.poll(source, 1, { round: 1 });
  expect(reportsTo(source)).toHaveLength(1);
});

it('a malformed poll is ignored', () => {
  lab.poll(source, 'nine');
  expect(reportsIn(100)).toEqual([]);
});

it('a restricted poll of an unknown stream is passed on', () => {
  const west = lab.withZones().link(2, { zone: 'west' });
  lab.poll(source, 1, { origin: idOf(0x55), zones: ['east'] });
  expect(pollsTo(west)).toHaveLength(1);
});
