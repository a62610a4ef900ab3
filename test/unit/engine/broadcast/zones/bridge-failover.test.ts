import { beforeEach, describe, expect, it } from 'vitest';
import { LEASE_MS } from '../../../../../lib/engine/broadcast/stream/send-mode.js';
import { ForwardingMode } from '../../../../../lib/engine/wire/frame.js';
import { BOOT } from '../broadcast-lab.js';
import { GossipLab, ORIGIN_NUMBER, SELF, sentTo } from '../gossip-lab.js';

const { eager, lazy, silent } = ForwardingMode;

let lab, usual, standby, secondStandby;

beforeEach(() => {
  lab = new GossipLab({ strategy: 'hub-and-spoke' }).withZones();
  lab.know(ORIGIN_NUMBER, 'far');
  [usual, standby, secondStandby] = [1, 2, 4].map(bridge => lab.link(bridge, { zone: 'far', bridge }));
  lab.segment(usual, 1);
});

/** The usual bridge brings a segment every 50 ms. */
function trickle(ms) {
  for (let passed = 0; passed < ms; passed += 50) {
    lab.pass(50);
    lab.segment(usual, lab.stream.newest + 1);
  }
}

/** The standby bridge announces sequence 2, and is grafted. */
function failOver() {
  lab.ihave(standby, 2);
  lab.pass(125);
  lab.drain();
}

describe('a stream that stalls on its usual bridge', () => {
  it.each([
    ['the first standby bridge after 100 ms and 1.5 round trips', () => standby, 125],
    ['the second standby bridge after three times as long', () => secondStandby, 350],
    ['a distant standby bridge later', () => lab.link(5, { zone: 'far', bridge: 2, roundTripMs: 100 }), 250],
  ])('moves to %s', (_, bridgeOf, ms) => {
    const bridge = bridgeOf();
    lab.ihave(bridge, 3);
    lab.pass(ms - 1);
    expect(sentTo(bridge).modes).toEqual([]);
    lab.pass(1);
    expect(sentTo(bridge).modes).toEqual([[eager, 2]]);
    lab.pass(1_000);
    expect(sentTo(bridge).modes).toEqual([]);
  });

  it('has the announced segments requested only after the move', () => {
    lab.ihave(standby, 3);
    lab.pass(124);
    expect(lab.counters.repairsRequested).toBe(0);
    lab.pass(31);
    expect(sentTo(usual).nacks).toEqual([[2, 2]]);
  });

  it('is requested at once if the usual bridge announces more', () => {
    lab.ihave(usual, 3);
    lab.pass(30);
    expect(sentTo(usual).nacks).toEqual([[2, 2]]);
  });

  it('moves to the bridge that is furthest ahead', () => {
    const other = lab.link(5, { zone: 'far', bridge: 2 });
    lab.ihave(standby, 2);
    lab.ihave(other, 4);
    lab.ihave(standby, 3);
    lab.pass(125);
    expect([sentTo(standby).modes, sentTo(other).modes]).toEqual([[], [[eager, 2]]]);
  });

  it('is only requested if the standby bridge has stopped being a link', () => {
    lab.ihave(standby, 2);
    lab.unlink(standby);
    lab.pass(350 + 30);
    expect(sentTo(standby).modes).toEqual([]);
    expect(sentTo(usual).nacks).toEqual([[2, 1]]);
  });

  it('stays if its origin restarts', () => {
    lab.ihave(standby, 5);
    lab.segment(usual, 1, { boot: BOOT + 1 });
    lab.pass(1_000);
    expect(sentTo(standby).modes).toEqual([]);
  });

  it('moves to the bridge that has retransmitted its end, once per lease', () => {
    const repair = sequence => {
      lab.ihave(usual, sequence);
      for (let ms = 0; ms < 5_000 && sentTo(standby).nacks.length === 0; ms += 5) lab.pass(5);
      lab.pass(10);
      lab.segment(standby, sequence);
      return sentTo(standby).modes;
    };
    lab.unlink(secondStandby);
    expect(repair(2)).toEqual([[eager, 0]]);
    lab.segment(usual, 3);
    expect(repair(4)).toEqual([]);
    lab.pass(LEASE_MS);
    lab.segment(usual, 5);
    lab.drain();
    expect(repair(6)).toEqual([[eager, 0]]);
  });

  it('stays if a standby bridge merely brings a segment first', () => {
    lab.segment(standby, 2);
    expect(sentTo(standby).modes).toEqual([]);
  });
});

describe('a stream that keeps arriving over its usual bridge', () => {
  it('stays when the announced segments arrive, or have arrived', () => {
    lab.ihave(standby, 1);
    lab.ihave(standby, 3);
    trickle(100);
    lab.pass(1_000);
    expect(sentTo(standby).modes).toEqual([]);
    expect(lab.counters.repairsRequested).toBe(0);
  });

  it('stays while it follows the announcements closely', () => {
    for (let i = 0; i < 30; i++) {
      lab.ihave(standby, lab.stream.newest + 3);
      trickle(50);
    }
    expect(sentTo(standby).modes).toEqual([]);
  });

  it('moves when it lags by 500 ms and five round trips', () => {
    lab.ihave(standby, 100);
    trickle(500);
    lab.pass(49);
    expect(sentTo(standby).modes).toEqual([]);
    lab.pass(1);
    expect(sentTo(standby).modes).toEqual([[eager, 12]]);
  });

  it('does not move for its lag to a bridge that was tried lately', () => {
    failOver();
    lab.segment(usual, 2);
    lab.ihave(standby, 100);
    trickle(1_000);
    expect(sentTo(standby).modes).toEqual([]);
  });
});

describe('a bridge that brings duplicates', () => {
  it('is silenced at every 32nd', () => {
    lab.segments(usual, 2, 64);
    for (const first of [1, 33]) {
      lab.segments(standby, first, first + 30);
      expect(sentTo(standby).modes).toEqual([]);
      lab.segment(standby, first + 31);
      expect(sentTo(standby).modes).toEqual([[silent, 0]]);
    }
  });

  it('has each message of a batch counted', () => {
    lab.batch(usual, 2, 32);
    lab.batch(standby, 2, 32);
    expect(sentTo(standby).modes).toEqual([[silent, 0]]);
  });

  it.each([
    ['makes up for them with first copies', false, 0, []],
    ['cannot make up for them while it only stands in for another', true, 0, [[silent, 0]]],
    ['makes up for them again when its graft has expired', true, LEASE_MS, []],
  ])('%s', (_, isGrafted, waitMs, modes) => {
    if (isGrafted) failOver();
    lab.pass(waitMs);
    for (let sequence = 2; sequence < 2 + 2 * 40; sequence += 2) {
      lab.segment(standby, sequence);
      lab.segment(usual, sequence + 1);
      lab.segment(standby, sequence + 1);
    }
    expect(sentTo(standby).modes).toEqual(modes);
  });
});

const receivers = () => {
  lab.drain();
  lab.broadcast();
  return [usual, standby].map(bridge => sentTo(bridge).segments.length);
};

describe('an own message', () => {
  it('crosses its bridge, is announced on the standby bridges after 50 ms, and spares other border links', () => {
    const plain = lab.link(9, { zone: 'far' });
    expect(receivers()).toEqual([1, 0]);
    lab.pass(49);
    expect(sentTo(standby).ihaves).toEqual([]);
    lab.pass(1);
    expect(sentTo(standby).ihaves).toEqual([1]);
    lab.pass(2_000);
    expect([sentTo(standby).frames, sentTo(plain).frames]).toEqual([[], []]);
    expect(sentTo(usual).ihaves).toContain(1);
  });

  it('follows the requests of bridges until their lease ends', () => {
    lab.requestMode(usual, lazy, SELF);
    lab.requestMode(standby, eager, SELF);
    lab.pass(LEASE_MS - 1);
    expect(receivers()).toEqual([0, 1]);
    lab.pass(1);
    expect(receivers()).toEqual([1, 0]);
  });

  it('is announced to a new bridge, unlike the messages of other zones', () => {
    lab.broadcast();
    lab.broadcast();
    const links = [lab.link(8, { zone: 'far', bridge: 8 }), lab.link(9, { zone: 'far' })];
    for (const link of links) lab.dissemination.linkChanged(link, lab.now);
    lab.drain();
    lab.pass(50);
    expect(links.map(link => sentTo(link).frames.map(frame => frame.slice(3, -1)))).toEqual([[[2]], []]);
  });
});

it('a message from another zone goes to every link of this zone, and over no bridge', () => {
  const feed = lab.link(9, { isFeed: true });
  const third = lab.link(10, { zone: 'third', bridge: 1 });
  lab.segment(usual, 2);
  expect([feed, third, standby].map(link => sentTo(link).segments)).toEqual([[2], [], []]);
});

it('the watch over a stream ends when the announced segments have arrived', () => {
  lab.pass(1_000);
  const timers = lab.context.timers.size;
  lab.ihave(standby, 1);
  expect(lab.context.timers.size).toBe(timers);
  lab.ihave(standby, 2);
  lab.segment(usual, 2);
  for (let i = 0; i < 20; i++) {
    lab.pass(100);
    lab.drain();
  }
  expect(lab.context.timers.deadline() - lab.now).toBeGreaterThan(1_000);
});

it('a stream that stalls after a first announcement was met moves to the standby bridge', () => {
  lab.ihave(standby, 2);
  lab.ihave(standby, 3);
  lab.segment(usual, 2);
  lab.pass(125);
  expect(sentTo(standby).modes).toEqual([[eager, 3]]);
});

it.each([
  ['its usual bridge retransmits its end', () => usual, 3, 3],
  ['a standby bridge repairs an earlier gap', () => standby, 3, 2],
])('a stream stays where it is when %s', (_, bridgeOf, newest, sequence) => {
  const bridge = bridgeOf();
  if (sequence < newest) lab.segment(usual, newest);
  else lab.ihave(usual, newest);
  while (lab.now < 5_000 && sentTo(bridge).nacks.length === 0) lab.pass(5);
  lab.pass(10);
  lab.segment(bridge, sequence);
  expect(sentTo(bridge).modes).toEqual([]);
});

it('a large message of this zone is announced to a standby bridge, but not to a lazy link', () => {
  const neighbor = lab.link(9);
  lab.requestMode(neighbor, lazy, SELF);
  lab.broadcast(undefined, 6_000);
  lab.pass(49);
  expect(sentTo(neighbor).ihaves).toEqual([]);
  lab.pass(1);
  expect(sentTo(standby).ihaves).toEqual([6]);
});
