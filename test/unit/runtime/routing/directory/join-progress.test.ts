import { describe, expect, it } from 'vitest';
import { Interest } from '../../../../../lib/runtime/routing/directory/interest.js';
import { watch } from '../../../../support/nodes/wired-node.js';
import { RoutingLab } from '../lab.js';

/** A node that has just started. */
function setUp(memberCount = 1) {
  const lab = new RoutingLab({ isReady: false });
  for (let i = 0; i < memberCount; i++) lab.add().link();
  return { lab, join: lab.messaging.join };
}

it.each([
  [0, 4_999, 'joining', true, false],
  [0, 5_000, 'unanswered', true, true],
  [1, 5_000, 'joining', true, false],
])('a node with %i members that is not ready at %i ms is %s', (memberCount, now, ...expected) => {
  const { join } = setUp(memberCount);
  expect([join.phase(now), join.isJoining(now), join.knowsAllMembers(now)]).toEqual(expected);
});

it('a node that expects no member has joined at once', () => {
  const { lab, join } = setUp(0);
  lab.engine.setSeeds(0, []);
  expect(join.phase(0)).toBe('joined');
});

it('a join has failed after 15 s without any member', () => {
  const [alone, accompanied] = [0, 1].map(count => setUp(count).join);
  expect([alone.hasFailed(14_999), alone.hasFailed(15_000), accompanied.hasFailed(15_000)]).toEqual([
    false,
    true,
    false,
  ]);
});

describe('a ready node', () => {
  it.each([
    [[], 250],
    [[200], 450],
    [[250], 250],
    [Array(24).fill(200), 5_000],
  ])('is joining until its list has not grown for 250 ms, or for 5 s (%#)', (pausesMs, until) => {
    const { lab, join } = setUp();
    lab.ready();
    for (const ms of pausesMs) {
      lab.network.advance(ms);
      lab.add();
    }
    expect([until - 1, until].map(now => join.isJoining(now))).toEqual([true, false]);
  });

  it('then compares its list for 5 s, or until it is in sync once', () => {
    const { lab, join } = setUp();
    lab.isListInSync = false;
    lab.ready();
    expect([join.phase(4_999), join.knowsAllMembers(4_999), join.phase(5_000)]).toEqual(['comparing', false, 'joined']);
    const phases = [true, false].map(isInSync => ((lab.isListInSync = isInSync), join.phase(1_000)));
    expect(phases).toEqual(['joined', 'joined']);
  });

  it('asks its links at pauses that double up to 250 ms, for 5 s', () => {
    const { lab } = setUp();
    const times = [];
    watch(lab.engine, 'compareMembers', now => times.push(now));
    lab.isListInSync = false;
    lab.ready();
    lab.network.advance(10_000);
    expect([...times.slice(0, 8), times.at(-1)]).toEqual([0, 8, 24, 56, 120, 248, 498, 748, 4_998]);
  });

  it("has its list confirmed for good by a link that agrees, once the engine's events are dispatched", () => {
    const { lab, join } = setUp();
    expect(join.wasListConfirmed(0)).toBe(false);
    lab.isListInSync = false;
    lab.ready();
    lab.isListInSync = true;
    lab.engine.introduce(0, [{ ...lab.engine.members[0], state: 'suspect' }]);
    expect(join.wasListConfirmed(0)).toBe(false);
    lab.pump.drainAfterCommand();
    lab.network.advance(10);
    lab.isListInSync = false;
    expect(join.wasListConfirmed(10)).toBe(true);
  });
});

const listener = lane => ({ interest: Interest.parse([0, [[lane, 0]]]) });

describe('a preamble repeats', () => {
  it.each([
    ['all', 'is not ready', {}],
    ['none', 'has no cache', listener('other')],
    ['latest', 'has a cache', listener('cache')],
  ])('%s for a member that %s', (repeat, _, fields) => {
    const lab = new RoutingLab();
    expect(lab.messaging.repeatNeeds.of('cache', lab.add(fields).id)).toBe(repeat);
  });

  it('all in gossip while any member may need that', () => {
    const [lab, joining] = [true, false].map(isReady => new RoutingLab({ isReady }));
    const [, starting] = [listener('cache'), {}].map(fields => lab.add(fields));
    expect([lab, joining].map(({ messaging }) => messaging.repeatNeeds.of('cache'))).toEqual(['all', 'all']);
    starting.announce(listener('other'));
    expect(lab.messaging.repeatNeeds.of('cache')).toBe('latest');
  });
});
