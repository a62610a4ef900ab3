import { beforeEach, describe, expect, it } from 'vitest';
import { Timer } from '../../../../../lib/engine/base/timer-heap.js';
import { Retransmission } from '../../../../../lib/engine/broadcast/repair/retransmission.js';
import {
  BroadcastTree,
  BUSY_HEAT,
  CHOICE_SEGMENTS,
  COOLING_MS,
  GRAFT_LEAD_MS,
  INITIAL_EAGER_PEERS,
  MAX_HEAT,
  MODE_REPEAT_MS,
  QUIET_HEAT,
  STARVED_INTERVALS,
  STARVED_SEGMENTS,
  SWAP_LEAD_MS,
} from '../../../../../lib/engine/broadcast/routing/broadcast-tree.js';
import {
  EXTRA_LAZY_PEER_THRESHOLDS,
  LAZY_PEERS,
  PROBE_CHOICES,
} from '../../../../../lib/engine/broadcast/routing/peer-selection.js';
import { Comparison, MIN_COMPARISONS } from '../../../../../lib/engine/broadcast/stream/arrival-times.js';
import { LargeMessage } from '../../../../../lib/engine/broadcast/stream/large-message.js';
import {
  LARGE_TREE_IDLE_MS,
  OriginStream,
  type StreamLink,
} from '../../../../../lib/engine/broadcast/stream/origin-stream.js';
import { OriginTable } from '../../../../../lib/engine/broadcast/stream/origin-table.js';
import { SegmentCache } from '../../../../../lib/engine/broadcast/stream/segment-cache.js';
import { OVERLOAD_MS } from '../../../../../lib/engine/context/overload.js';
import { ForwardingMode } from '../../../../../lib/engine/wire/frame.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import { EngineLab } from '../../../../support/engine/engine-lab.js';
import { BOOT, ORIGIN, takeFrom } from '../broadcast-lab.js';

const INTERVAL_MS = 50;

/** The random value: the lowest passes every probability check, the highest none. */
let roll: 'lowest' | 'highest' | 'any';
let lab: EngineLab;
let repair: Retransmission;
let paths: BroadcastTree;
let stream: OriginStream;
let links: StreamLink[];
let now: number;

beforeEach(() => {
  roll = 'any';
  now = 1_000;
  const seeded = new SeededRandom(1);
  lab = new EngineLab({
    random: buffer => {
      if (roll === 'any') seeded.fill(buffer);
      else buffer.fill(roll === 'lowest' ? 0 : 255);
    },
  });
  const origins = new OriginTable();
  stream = new OriginStream(ORIGIN, BOOT, 1, 0);
  origins.add(stream);
  repair = new Retransmission(lab.context, lab.peers, origins, new SegmentCache());
  paths = new BroadcastTree(lab.context, lab.peers, repair);
  links = [1, 2, 3, 4, 5, 6].map(number => {
    const peer = lab.meet(number, { isSubscriber: true });
    peer.roundTrip.sample(10, 0);
    return stream.link(peer);
  });
});

/** Receives the next segment over each unpruned link, with the given delays. */
function hear(lateness: readonly number[], intervalMs = INTERVAL_MS): void {
  now += intervalMs;
  const sequence = stream.newest + 1;
  const copies = links
    .map((link, i) => ({ link, at: now + (lateness[i] ?? NaN) }))
    .filter(({ link, at }) => link.isEager && !Number.isNaN(at))
    .sort((a, b) => a.at - b.at);
  for (const [i, { link, at }] of copies.entries()) {
    link.provedToHold(sequence);
    if (i > 0) paths.duplicateReceived(stream, link, sequence, at);
    else first(link, sequence, at);
  }
}

function first(link: StreamLink, sequence: number, at: number, wasRetransmitted = false): void {
  stream.window.add(sequence, at);
  paths.recordActivity(stream, at);
  stream.arrived(sequence, at);
  paths.arrived(stream, link, sequence, wasRetransmitted, at);
}

function hearMany(count: number, lateness: readonly number[], intervalMs?: number): void {
  for (let i = 0; i < count; i++) hear(lateness, intervalMs);
}

/** Delays each link by its index, ms. */
const IN_TURN = [0, 10, 20, 30, 35, 40];

/** What the IHAVEs of a link have shown. */
function compare(link: StreamLink, shown: Partial<Comparison>): void {
  link.comparison = Object.assign(new Comparison(), shown);
}

const wishesTo = (link: StreamLink) => takeFrom(link.peer).modes.map(([mode]) => mode);
const ours = () => links.map(link => link.receiveMode);
const pruned = () => links.filter(link => !link.isEager);
const feeds = () => links.flatMap((link, i) => (link.isEager ? [i] : []));

/** Runs until the eager peers are down to the given number. */
function settle(lateness: readonly number[], most: number): void {
  roll = 'lowest';
  // Makes all peers independent.
  for (const link of links) link.sendMode = ForwardingMode.lazy;
  for (let i = 0; i < 40 && feeds().length > most; i++) hearMany(CHOICE_SEGMENTS, lateness);
  for (const link of links) takeFrom(link.peer);
  roll = 'highest';
}

describe('whether a stream is busy', () => {
  it('shows when several messages came in quick succession', () => {
    hearMany(BUSY_HEAT - 1, IN_TURN);
    expect(stream.routing.arrivalTimes).toBeUndefined();
    hearMany(2, IN_TURN);
    expect(stream.routing.arrivalTimes).toBeDefined();
  });

  it('is not so with a message a second, however many', () => {
    hearMany(100, IN_TURN, COOLING_MS);
    expect(stream.routing.heat).toBeLessThan(QUIET_HEAT);
    expect(stream.routing.arrivalTimes).toBeUndefined();
    expect(stream.routing.hasModes).toBe(false);
  });

  it('is never so of our own stream, whose copies we do not hear', () => {
    stream.isOwn = true;
    for (let i = 0; i < 30; i++) paths.recordActivity(stream, i);
    expect(stream.routing.arrivalTimes).toBeUndefined();
  });

  it('is known with the mean time between its messages', () => {
    hearMany(60, IN_TURN, 40);
    expect(stream.routing.intervalMs).toBeCloseTo(40, 0);
  });

  it('is over soon, however hot it was', () => {
    hearMany(500, IN_TURN, 1);
    expect(stream.routing.heat).toBeLessThanOrEqual(MAX_HEAT);
    now += (MAX_HEAT - QUIET_HEAT) * COOLING_MS + 1;
    hear(IN_TURN);
    expect(stream.routing.arrivalTimes).toBeUndefined();
  });
});

describe('the first choice', () => {
  it('keeps the three fastest peers eager, and makes the others lazy or silent', () => {
    roll = 'highest';
    // At least once each of the first three is needed, so that they are worth more than nothing.
    for (let i = 0; i < 30 && stream.routing.choices === 0; i++) {
      hear(IN_TURN.map((ms, link) => (link === i % 3 ? 0 : ms + 5)));
    }
    expect(stream.routing.choices).toBe(1);
    expect(feeds()).toEqual([0, 1, 2].slice(0, INITIAL_EAGER_PEERS));
    const told = links.map(link => wishesTo(link).at(-1));
    expect(told.slice(0, INITIAL_EAGER_PEERS)).toEqual([undefined, undefined, undefined]);
    expect(told.slice(INITIAL_EAGER_PEERS)).not.toContain(ForwardingMode.eager);
    expect(told.slice(INITIAL_EAGER_PEERS)).not.toContain(undefined);
  });

  it('waits until the copies of some segments have all come', () => {
    roll = 'lowest';
    hearMany(BUSY_HEAT + 2, IN_TURN);
    expect(ours()).toEqual(links.map(() => ForwardingMode.unset));
  });
});

describe('the later choices', () => {
  it('prune one by one down to the earliest peer, without loss and jitter', () => {
    hearMany(20, IN_TURN);
    roll = 'lowest';
    for (const link of links) link.sendMode = ForwardingMode.lazy;
    const counts: number[] = [];
    for (let i = 0; i < 10; i++) {
      hearMany(CHOICE_SEGMENTS, IN_TURN);
      counts.push(feeds().length);
    }
    const steps = counts.slice(1).map((count, i) => counts[i]! - count);
    expect(Math.max(...steps)).toBeLessThanOrEqual(1);
    expect(feeds()).toEqual([0]);
  });

  it('prune nothing when the random draw fails', () => {
    hearMany(20, IN_TURN);
    for (const link of links) link.sendMode = ForwardingMode.lazy;
    roll = 'highest';
    hearMany(20 * CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toHaveLength(INITIAL_EAGER_PEERS);
  });

  it('prune without a random draw when the origin is earliest', () => {
    stream = new OriginStream(links[0]!.peer.idBytes, BOOT, 1, 0);
    links = links.map(({ peer }) => stream.link(peer));
    roll = 'highest';
    hearMany(20 + INITIAL_EAGER_PEERS * CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0]);
  });

  it('never prune the last independent peer', () => {
    roll = 'lowest';
    hearMany(20 * CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toHaveLength(INITIAL_EAGER_PEERS);
  });

  it('keep a second eager peer as long as it makes up for what the first one loses', () => {
    hearMany(20, IN_TURN);
    for (const link of links) link.sendMode = ForwardingMode.lazy;
    roll = 'lowest';
    for (let i = 0; i < 20 * CHOICE_SEGMENTS; i++) hear(i % 4 === 0 ? [NaN, 10, 20, 30] : IN_TURN);
    expect(feeds()).toEqual([0, 1]);
  });

  it('graft a link that is sometimes much earlier, but not one that is slightly earlier', () => {
    settle(IN_TURN, 1);
    compare(links[3]!, { count: MIN_COMPARISONS, leadMs: GRAFT_LEAD_MS - 0.1 });
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0]);
    links[3]!.comparison!.leadMs = GRAFT_LEAD_MS + 0.1;
    compare(links[4]!, { count: MIN_COMPARISONS, leadMs: GRAFT_LEAD_MS + 5 });
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0, 4]);
    expect(wishesTo(links[4]!)).toEqual([ForwardingMode.eager]);
  });

  it('graft a link whose mean lead exceeds its deviation', () => {
    settle(IN_TURN, 1);
    const earlier = { count: MIN_COMPARISONS, behindMs: -SWAP_LEAD_MS - 0.2 };
    compare(links[3]!, { ...earlier, deviationMs: SWAP_LEAD_MS + 0.4 });
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0]);
    compare(links[3]!, earlier);
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0, 3]);
  });

  it('graft no link with too few samples', () => {
    settle(IN_TURN, 1);
    compare(links[3]!, { count: MIN_COMPARISONS - 1, leadMs: 50, behindMs: -50 });
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    expect(feeds()).toEqual([0]);
  });

  it('learn the lead of a pruned link from its IHAVEs', () => {
    settle(IN_TURN, 1);
    for (let i = 0; i < 4 * CHOICE_SEGMENTS && feeds().length === 1; i++) {
      const before = now + INTERVAL_MS - 20;
      if (i % 2 === 0) paths.ihaveReceived(stream, links[2]!, stream.newest + 1, before, before);
      hear(IN_TURN);
    }
    expect(feeds()).toEqual([0, 2]);
  });
});

const fallBehind = () => lab.context.overload.waited(10 * OVERLOAD_MS, now);

describe('an overloaded node', () => {
  beforeEach(() => {
    hearMany(20, IN_TURN);
    for (const link of links) link.sendMode = ForwardingMode.lazy;
    roll = 'lowest';
  });

  it('keeps only one eager peer', () => {
    for (let i = 0; i < 20 * CHOICE_SEGMENTS; i++) {
      fallBehind();
      hear(i % 4 === 0 ? [NaN, 10, 20, 30] : IN_TURN);
    }
    expect(feeds()).toEqual([0]);
  });

  it('does not graft a link for being earlier', () => {
    settle(IN_TURN, 1);
    compare(links[3]!, { count: MIN_COMPARISONS, leadMs: GRAFT_LEAD_MS + 5 });
    for (let i = 0; i < CHOICE_SEGMENTS; i++) {
      fallBehind();
      hear(IN_TURN);
    }
    expect(feeds()).toEqual([0]);
    // Nor for an IHAVE of segments that are still unread.
    lab.context.overload.waited(10 * OVERLOAD_MS, now + 1_000);
    paths.ihaveReceived(stream, links[3]!, stream.newest + 9, now, now + 1_000);
    expect(feeds()).toEqual([0]);
  });
});

describe('pruned links', () => {
  it('keep silent but for the one that could repair quickest', () => {
    links[5]!.peer.roundTrip.sample(1, 0);
    settle(IN_TURN, 1);
    for (const link of links) compare(link, { behindMs: 5 });
    compare(links[4]!, { behindMs: 0 });
    links[4]!.peer.roundTrip.sample(2, 0);
    while (stream.routing.choices % PROBE_CHOICES !== 0) hearMany(1, IN_TURN);
    hearMany(2 * CHOICE_SEGMENTS, IN_TURN);
    const announcing = pruned().filter(link => link.receiveMode === ForwardingMode.lazy);
    expect(announcing).toContain(links[4]);
    expect(announcing.length).toBeLessThanOrEqual(LAZY_PEERS + 1);
  });

  it('announce in greater number when much is lost', () => {
    settle(IN_TURN, 1);
    for (const link of links) compare(link, { behindMs: 5 });
    stream.routing.repairedRatio = 0.5;
    hearMany(CHOICE_SEGMENTS, IN_TURN);
    const announcing = pruned().filter(link => link.receiveMode === ForwardingMode.lazy);
    expect(announcing.length).toBeGreaterThanOrEqual(LAZY_PEERS + EXTRA_LAZY_PEER_THRESHOLDS.length);
  });

  it('are not made lazy if they depend on this node', () => {
    settle(IN_TURN, 1);
    for (const link of links) compare(link, { behindMs: 5 });
    for (const link of links.slice(1, 5)) link.sendMode = ForwardingMode.eager;
    while (stream.routing.choices % PROBE_CHOICES !== 2) hearMany(1, IN_TURN);
    expect(links[5]!.receiveMode).toBe(ForwardingMode.lazy);
  });

  it('take turns as the trial lazy link', () => {
    settle(IN_TURN, 1);
    roll = 'any';
    const looked = new Set<StreamLink>();
    for (let i = 0; i < 60 * CHOICE_SEGMENTS; i++) {
      hear(IN_TURN);
      for (const link of pruned()) if (link.receiveMode === ForwardingMode.lazy) looked.add(link);
    }
    expect(looked.size).toBeGreaterThanOrEqual(4);
  });
});

describe('a stream', () => {
  it('grafts the next best link when its last eager peer is gone', () => {
    settle(IN_TURN, 1);
    links.forEach((link, i) => compare(link, { behindMs: 100 - i }));
    lab.peers.remove(links[0]!.peer);
    paths.linkEnded(stream, links[0]!.peer, true, now);
    expect(links[5]!.receiveMode).toBe(ForwardingMode.eager);
    expect(wishesTo(links[5]!)).toEqual([ForwardingMode.eager]);
    expect(links.slice(1, 5).filter(link => link.isEager)).toEqual([]);
  });

  it('takes the next best, too, when its eager peer is no link any more but keeps its session', () => {
    settle(IN_TURN, 1);
    links.forEach((link, i) => compare(link, { behindMs: 100 - i }));
    const { peer } = links[0]!;
    peer.roles.isFeed = false;
    peer.roles.isSubscriber = false;
    lab.peers.refreshLink(peer);
    paths.linkEnded(stream, peer, false, now);
    expect(wishesTo(links[5]!)).toEqual([ForwardingMode.eager]);
    expect(stream.links.has(peer)).toBe(true);
  });

  it('that is quiet does not graft on an IHAVE', () => {
    paths.ihaveReceived(stream, links[0]!, stream.newest + 1, now, now);
    expect(links.flatMap(link => wishesTo(link))).toEqual([]);
    expect(stream.routing.hasModes).toBe(false);
  });

  it('that is quiet has all links for eager peers: a peer that goes changes nothing', () => {
    lab.peers.remove(links[0]!.peer);
    paths.linkEnded(stream, links[0]!.peer, true, now);
    expect(links.flatMap(link => wishesTo(link))).toEqual([]);
    expect(stream.links.has(links[0]!.peer)).toBe(false);
  });

  it('without any link is no fault', () => {
    settle(IN_TURN, 1);
    for (const { peer } of links) {
      lab.peers.remove(peer);
      paths.linkEnded(stream, peer, true, now);
    }
    expect(stream.links.size).toBe(0);
  });

  it('that is starved grafts the peer that retransmitted', () => {
    settle(IN_TURN, 1);
    for (let i = 1; i <= STARVED_SEGMENTS; i++) {
      expect(links[3]!.isEager).toBe(false);
      now += INTERVAL_MS;
      first(links[3]!, stream.newest + 1, now, true);
    }
    expect(links[3]!.receiveMode).toBe(ForwardingMode.eager);
  });

  it('is not starved while segments arrive without NACKs', () => {
    settle(IN_TURN, 1);
    for (let i = 0; i < 4 * STARVED_SEGMENTS; i++) {
      now += INTERVAL_MS;
      if (i % STARVED_SEGMENTS === 0) hear(IN_TURN);
      else first(links[3]!, stream.newest + 1, now, true);
    }
    expect(links[3]!.isEager).toBe(false);
  });

  it('that is starved grafts a peer whose IHAVE is ahead, and requests its cache', () => {
    settle(IN_TURN, 1);
    const { newest } = stream;
    const soon = now + stream.routing.intervalMs / 2;
    paths.ihaveReceived(stream, links[2]!, newest + 2, soon, soon);
    expect(links[2]!.isEager).toBe(false);
    const late =
      now + IN_TURN[5]! + Math.max(stream.reordering.timeoutMs, STARVED_INTERVALS * stream.routing.intervalMs);
    paths.ihaveReceived(stream, links[2]!, newest + 1, late, late);
    expect(links[2]!.isEager).toBe(false);
    paths.ihaveReceived(stream, links[2]!, newest + 2, late, late);
    expect(takeFrom(links[2]!.peer).modes).toEqual([[ForwardingMode.eager, newest + 1]]);
  });
});

describe('a stream that pauses', () => {
  it('makes silent links lazy, in case all other sources failed', () => {
    settle(IN_TURN, 1);
    const silent = links.filter(link => link.receiveMode === ForwardingMode.silent);
    expect(silent.length).toBeGreaterThan(0);
    paths.paused(stream, now);
    for (const link of silent) expect(wishesTo(link)).toEqual([ForwardingMode.lazy]);
    expect(links.map(link => link.receiveMode)).not.toContain(ForwardingMode.silent);
  });

  it('does so once per pause', () => {
    settle(IN_TURN, 1);
    paths.paused(stream, now);
    for (const link of links) takeFrom(link.peer);
    paths.paused(stream, now + 1_000);
    expect(links.flatMap(link => wishesTo(link))).toEqual([]);
  });

  it('has no silent links if it was quiet', () => {
    paths.paused(stream, now);
    expect(links.flatMap(link => wishesTo(link))).toEqual([]);
  });
});

describe('a forwarding request that the peer ignores', () => {
  beforeEach(() => settle(IN_TURN, 1));

  it('is repeated after a delay when a pruned link sends segments', () => {
    const [, link] = links;
    const mode = link!.receiveMode;
    link!.modeSentAt = now;
    hear(IN_TURN, MODE_REPEAT_MS - 10);
    const patience = Math.max(MODE_REPEAT_MS, 2 * link!.peer.roundTrip.smoothedMs!);
    paths.duplicateReceived(stream, link!, stream.newest, link!.modeSentAt + patience - 1);
    expect(wishesTo(link!)).toEqual([]);
    paths.duplicateReceived(stream, link!, stream.newest, link!.modeSentAt + patience);
    expect(wishesTo(link!)).toEqual([mode]);
  });

  it('is not repeated for retransmissions', () => {
    const [, link] = links;
    stream.window.announce(stream.newest + 2, now);
    repair.watch(stream, now);
    lab.advanceTo(now + 1_000);
    for (const each of links) takeFrom(each.peer);
    paths.duplicateReceived(stream, link!, stream.newest, now + 5_000);
    expect(wishesTo(link!)).toEqual([]);
  });

  it('is repeated when an eager peer announces what it should have sent', () => {
    const [feed] = links;
    paths.graft(feed!, now);
    takeFrom(feed!.peer);
    paths.ihaveReceived(stream, feed!, stream.newest + 1, now, now + MODE_REPEAT_MS);
    expect(wishesTo(feed!)).toEqual([ForwardingMode.eager]);
  });
});

describe('a stream that was silent', () => {
  const SILENCE_MS = MAX_HEAT * COOLING_MS;

  it('floods all links again with its next message, on both sides', () => {
    settle(IN_TURN, 1);
    hear(IN_TURN, SILENCE_MS);
    expect(stream.routing).toMatchObject({ hasModes: false, arrivalTimes: undefined, choices: 0 });
    expect(links.map(({ sendMode, receiveMode: own }) => [sendMode, own])).toEqual(
      links.map(() => [ForwardingMode.unset, ForwardingMode.unset]),
    );
  });

  it('can become busy again, and chooses anew', () => {
    settle(IN_TURN, 1);
    hear(IN_TURN, SILENCE_MS);
    settle([40, 0, 10, 20, 30, 35], 1);
    expect(feeds()).toEqual([1]);
  });

  it('keeps its forwarding modes while a large message of it is in flight', () => {
    settle(IN_TURN, 1);
    stream.large = new LargeMessage(stream.newest + 1, stream.newest + 60, new Timer(() => undefined));
    hear(IN_TURN, SILENCE_MS);
    expect(stream.routing.hasModes).toBe(true);
    expect(links[0]!.sendMode).toBe(ForwardingMode.lazy);
  });

  it('of large messages keeps its forwarding modes much longer, but not for ever', () => {
    links[0]!.sendMode = ForwardingMode.eager;
    stream.routing.hasModes = true;
    stream.activeAt = now;
    paths.recordLargeActivity(stream, now + LARGE_TREE_IDLE_MS);
    expect(links[0]!.sendMode).toBe(ForwardingMode.eager);
    paths.recordLargeActivity(stream, now + LARGE_TREE_IDLE_MS + 1);
    expect([links[0]!.sendMode, stream.routing.hasModes]).toEqual([ForwardingMode.unset, false]);
  });
});
