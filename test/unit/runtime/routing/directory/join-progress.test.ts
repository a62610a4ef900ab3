import { describe, expect, it, vi } from 'vitest';
import { Scheduler } from '../../../../../lib/runtime/messaging/scheduler.js';
import { Interest } from '../../../../../lib/runtime/routing/directory/interest.js';
import { JoinProgress } from '../../../../../lib/runtime/routing/directory/join-progress.js';
import { RepeatNeeds } from '../../../../../lib/runtime/routing/directory/repeat-needs.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

/** The node starts at 1,000 ms. By default it has one member, whose list differs. */
function setUp({ hasLostAllMembers = false, ...own } = {}) {
  const network = new VirtualNetwork();
  network.advance(1_000);
  const comparisons = [];
  const compareMembers = now => comparisons.push(now - 1_000);
  const engine = {
    members: [{}],
    expectsPeers: () => true,
    waitingEvents: 0,
    agreesWithReadyLink: false,
    compareMembers,
    ...own,
  };
  const drain = vi.fn<() => void>();
  return {
    network,
    engine,
    comparisons,
    drain,
    join: new JoinProgress(engine, { hasLostAllMembers }, new Scheduler(network), drain),
  };
}

it.each([
  [{ members: [] }, 5_999, 'joining', true, false],
  [{ members: [] }, 6_000, 'unanswered', true, true],
  [{}, 6_000, 'joining', true, false],
  [{ hasLostAllMembers: true }, 1_000, 'joined', false, true],
  [{ expectsPeers: () => false }, 1_000, 'joined', false, true],
])('a node with %j that is not ready at %i ms is %s', (options, now, ...expected) => {
  const { join } = setUp(options);
  join.memberChanged({ type: 'up' }, 1_000);
  expect([join.phase(now), join.isJoining(now), join.knowsAllMembers(now)]).toEqual(expected);
});

describe('a ready node', () => {
  it.each([
    [[], 1_250],
    [[1_200], 1_450],
    [[1_250], 1_250],
    [Array.from({ length: 40 }, (_, i) => 1_000 + 200 * i), 6_000],
  ])('is joining until its list has not grown for 250 ms, or for 5 s (%#)', (changes, until) => {
    const { join } = setUp();
    join.ready(1_000);
    for (const now of changes) join.memberChanged({ type: 'up' }, now);
    expect([until - 1, until].map(now => join.isJoining(now))).toEqual([true, false]);
  });

  it('then compares its list for 5 s, or until it is in sync once', () => {
    const { engine, join } = setUp();
    join.ready(1_000);
    expect([join.phase(5_999), join.knowsAllMembers(5_999), join.phase(6_000)]).toEqual(['comparing', false, 'joined']);
    const phases = [true, false].map(
      areMembersInSync => (Object.assign(engine, { areMembersInSync }), join.phase(2_000)),
    );
    expect(phases).toEqual(['joined', 'joined']);
  });

  it('asks its links at pauses that double up to 250 ms, for 5 s', () => {
    const { network, comparisons, drain, join } = setUp();
    join.ready(1_000);
    network.advance(10_000);
    expect([...comparisons.slice(0, 8), comparisons.at(-1)]).toEqual([0, 8, 24, 56, 120, 248, 498, 748, 4_998]);
    expect(drain).toHaveBeenCalledTimes(comparisons.length);
  });

  it("has its list confirmed for good by a link that agrees, once the engine's events are dispatched", () => {
    const { engine, join } = setUp({ agreesWithReadyLink: true });
    expect(join.wasListConfirmed(1_000)).toBe(false);
    engine.waitingEvents = 1;
    join.ready(1_000);
    const steps = [{}, { waitingEvents: 0 }, { agreesWithReadyLink: false }];
    expect(steps.map(step => (Object.assign(engine, step), join.wasListConfirmed(1_001)))).toEqual([false, true, true]);
  });
});

it('a join has failed after 15 s without any member', () => {
  const { join } = setUp({ members: [] });
  expect([join.hasFailed(15_999), join.hasFailed(16_000), setUp().join.hasFailed(16_000)]).toEqual([
    false,
    true,
    false,
  ]);
});

const listener = lane => Interest.parse([0, [[lane, 0]]]);

function needsOf(interests, isConfirmed = true) {
  const engine = { members: Object.keys(interests).map(id => ({ id })) };
  const directory = { profileOf: id => ({ catalog: { interest: interests[id] } }) };
  return new RepeatNeeds(engine, directory, { wasListConfirmed: () => isConfirmed });
}

describe('a preamble repeats', () => {
  it.each([
    ['all', 'is not ready', undefined],
    ['none', 'has no cache', listener('other')],
    ['latest', 'has a cache', listener('cache')],
  ])('%s for a member that %s', (repeat, _, interest) => {
    expect(needsOf({ a: interest }).of('cache', 'a')).toBe(repeat);
  });

  it('all in gossip while any member may need that', () => {
    const interests = { a: listener('cache'), b: undefined };
    const needs = needsOf(interests);
    expect([needs.of('cache'), needsOf({}, false).of('cache')]).toEqual(['all', 'all']);
    interests.b = listener('other');
    needs.reset();
    expect(needs.of('cache')).toBe('latest');
  });
});
