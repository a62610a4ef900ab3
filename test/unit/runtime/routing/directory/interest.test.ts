import { describe, expect, it, vi } from 'vitest';
import { backoffOf, countAttempts, parseHandling } from '../../../../../lib/runtime/routing/directory/handling.js';
import { Interest, LaneInterest, OwnInterest } from '../../../../../lib/runtime/routing/directory/interest.js';

const isWildcard = pattern => /[*>]/.test(pattern);

/** From a list such as `a b.*`. `all` stands for a listener without patterns. */
function patternsOf(text) {
  const all = text.split(' ');
  return text === 'all'
    ? undefined
    : { names: all.filter(each => !isWildcard(each)), wildcards: all.filter(isWildcard) };
}

const lane = text => new LaneInterest(0, patternsOf(text));

it.each([
  ['all', 'all', true, true],
  ['all', 'a', true, true],
  ['a', 'all', false, true],
  ['a b', 'a', true, true],
  ['a', 'a b', false, true],
  ['a', 'b', false, false],
  ['a.*', 'a.b', true, true],
  ['a.b', 'a.*', false, true],
  ['a.* c', 'a.*', true, true],
  ['a.*', '*.b', false, true],
  ['a.*', 'b.*', false, false],
])('a listener of %j covers one of %j: %s, and overlaps it: %s', (own, other, covers, overlaps) => {
  expect([lane(own).covers(patternsOf(other)), lane(own).overlaps(lane(other))]).toEqual([covers, overlaps]);
});

it('a message without a pattern matches every listener', () => {
  expect([undefined, 'a', 'b'].map(pattern => lane('a').matches(pattern))).toEqual([true, true, false]);
});

describe('an announced interest', () => {
  it('is read as it was written, without any further element', () => {
    const json = [
      100,
      [
        ['', 2, ['a'], ['b.*']],
        ['channel', 0],
      ],
    ];
    expect(Interest.parse([...json, 5]).toJSON()).toEqual(json);
  });

  it.each([
    [{ 0: 1, 1: [] }],
    [['1', []]],
    [[1, {}]],
    [[1, [7]]],
    [[1, [[7, 0]]]],
    [[1, [['', '0']]]],
    [[1, [['', -1]]]],
    [[1, [['', 0.5]]]],
  ])('is ignored if it is %j', value => {
    expect(Interest.parse(value)).toBeUndefined();
  });

  it.each([[[[1], []]], [[[], 'a']]])('stands for every event if its patterns are %j', patterns => {
    expect(Interest.parse([1, [['', 0, ...patterns]]]).lanes.get('').patterns).toBeUndefined();
  });
});

/** It listens to `a` before it joins at 100 ms. Each later step takes 100 ms, and `none` removes the listener. */
function after(...steps) {
  let now = 50;
  const onChange = vi.fn<() => void>();
  const interest = new OwnInterest(1_000, { now: () => now }, onChange);
  const listener = {};
  interest.set('', listener, patternsOf('early'));
  const remove = interest.set('', listener, patternsOf('a'));
  expect(interest.current).toBeUndefined();
  onChange.mockClear();
  for (const at of [100, 150]) interest.announce(at);
  now = 100;
  for (const step of steps) {
    now += 100;
    if (step === 'none') remove();
    else interest.set('', listener, patternsOf(step));
  }
  return Object.assign(interest, { announcements: onChange.mock.calls.length });
}

describe("a node's own interest", () => {
  it.each([
    [[], 0, 1],
    [['a'], 0, 1],
    [['a b'], 1, 2],
    [['a b', 'b'], 1, 3],
    [['all', 'b'], 1, 3],
    [['none', 'none'], undefined, 2],
    [['a b', 'none', 'a'], 2, 4],
  ])('after %j has the epoch %s, and was announced %i times', (steps, epoch, announcements) => {
    const interest = after(...steps);
    expect([interest.current.lanes.get('')?.epoch, interest.announcements]).toEqual([epoch, announcements]);
    expect(interest.current.lanes.has('')).toBe(epoch !== undefined);
  });

  it('merges the patterns of its listeners', () => {
    const interest = after('a b.*');
    interest.set('', {}, patternsOf('a c b.*'));
    expect(interest.of('').patterns).toEqual(patternsOf('a c b.*'));
    interest.set('', {});
    expect(interest.of('').patterns).toBeUndefined();
  });

  it.each([
    [[], 'a', 100, false, false],
    [[], 'a', 101, false, true],
    [[], 'a', 0, true, true],
    [['a b'], 'b', 199, false, false],
    [['a b'], 'b', 200, false, true],
    [['b'], 'a', 150, false, false],
  ])(
    'after %j, has %j of %i ms (joined: %s) promised and still wanted: %s',
    (steps, pattern, at, hasJoined, wanted) => {
      expect(after(...steps).wanted('', pattern, at, hasJoined)).toBe(wanted);
    },
  );

  it.each([
    [[], -1, 100],
    [[], 0, Infinity],
    [['a b', 'a b c'], 0, 200],
    [['a b', 'a b c'], 1, 300],
    [['a b', 'none', 'a'], 0, 400],
  ])('after %j has exceeded the epoch %i since %d ms', (steps, epoch, at) => {
    expect(after(...steps).grownAt('', epoch)).toBe(at);
  });

  it('remembers the patterns that it had since the join', () => {
    expect(['a', 'b', 'early'].map(other => after('b', 'none').hasOverlapped('', lane(other)))).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('errs towards delivering and reporting after more than 31 changes', () => {
    const interest = after(...Array.from({ length: 40 }, (_, i) => String(i)));
    expect(interest.hasOverlapped('', lane('never'))).toBe(true);
    expect(interest.grownAt('', 3)).toBe(100);
  });
});

describe("a group's attempts", () => {
  const attempts = [
    ['g', 'a.*', true, 5, 10, 900],
    ['g', 'a.b', false, 3, 20, 800],
    ['g', 'b.*', false, 500],
    ['g', 'c', false, 2, -1, 5],
    ['g', 'c', false, 2, 5, -1],
    ['other', 'a.c', false, 2],
  ];

  it.each([
    ['a.b', 3, 20, 900],
    ['a.c', 5, 10, 900],
    ['b.c', 1, 250, 30_000],
    ['b.*', 100, 250, 30_000],
    ['c', 2, 250, 30_000],
  ])('for %s are the fewest of its handlers, %i, with their longest pauses', (name, count, initialMs, maxMs) => {
    expect([countAttempts({ attempts }, 'g', name), backoffOf({ attempts }, 'g', name)]).toEqual([
      count,
      { initialMs, maxMs },
    ]);
  });

  it('are read without their malformed rules', () => {
    const malformed = [null, ['g', 7, false, 2], ['g', 'a', false, '2']];
    expect(parseHandling({ attempts: [...malformed, ...attempts] })).toEqual({ attempts });
  });
});

it.each([{ attempts: 'x' }, { plain: { names: [] } }, { plain: { names: [1], wildcards: [] } }])(
  'the malformed field %j of a catalog is left out',
  handling => expect(parseHandling(handling)).toEqual({}),
);
