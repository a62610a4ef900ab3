import { describe, expect, it } from 'vitest';
import { Balancer } from '../../../../../lib/runtime/routing/load-balancing/load-balancer.js';

const NOW = 100_000;

/** Members with a capital letter are in another zone. All replies and errors arrive at `NOW`. */
function setUp(specs, rotation = 0) {
  const balancer = new Balancer('near', rotation, undefined, id => specs[id].isSwamped === true);
  const members = Object.keys(specs).map(id => ({ id, zone: id < 'a' ? 'far' : 'near' }));
  balancer.setMembers(members, id => ({ path: 'responsive', open: 0, ...specs[id].health }));
  const of = id => balancer.candidates.find(({ member }) => member.id === id);
  function record(id, outcome, ms, count, depth = 1) {
    for (let i = 0; i < count; i++) {
      of(id).begin(NOW);
      balancer.record(of(id), outcome, NOW - ms + 10, depth, NOW);
    }
  }
  for (const [id, { ms, replies = 2, depth, errors = 0, open = 0 }] of Object.entries(specs)) {
    if (ms !== undefined) record(id, 'replied', ms, replies, depth);
    record(id, 'failed', 10, errors);
    for (let i = 0; i < open; i++) of(id).begin(NOW);
  }
  const choose = (count = 1) =>
    Array.from({ length: count }, () => balancer.choose(undefined, NOW)?.member.id).join('');
  return { balancer, of, choose };
}

describe('within a zone', () => {
  it.each([
    ['equal members take turns', { a: {}, b: {}, c: {} }, 'abca'],
    ['the member with fewer open requests wins', { a: { open: 2 }, b: { open: 1 } }, 'bbbb'],
    ['a member that is twice as slow counts as equal', { a: { ms: 20 }, b: { ms: 40 } }, 'abab'],
    ['a slower one is avoided', { a: { ms: 20 }, b: { ms: 41 } }, 'aaaa'],
    ['it stays so while its weight exceeds the queue of the other', { a: { ms: 20, open: 1 }, b: { ms: 100 } }, 'aaaa'],
    ['it is chosen once that queue is longer', { a: { ms: 20, open: 2 }, b: { ms: 100 } }, 'bbbb'],
    ['errors make a queue count for more', { a: { open: 3 }, b: { open: 2, errors: 4 } }, 'aaaa'],
    ['a member that mostly fails is avoided', { a: {}, b: { errors: 8 } }, 'aaaa'],
    ['a silent member is never chosen', { a: { health: { path: 'silent' } } }, ''],
    ['a suspect comes last', { a: { health: { isSuspect: true } }, b: { open: 9 } }, 'bbbb'],
  ])('%s', (_, specs, chosen) => {
    expect(setUp(specs).choose(4)).toBe(chosen);
  });

  it('nodes begin with different members', () => {
    expect([0, 1, 5].map(rotation => setUp({ a: {}, b: {}, c: {} }, rotation).choose())).toEqual(['a', 'b', 'c']);
  });

  it('one choice compares eight members', () => {
    const specs = Object.fromEntries([...'abcdefghi'].map((id, i) => [id, { open: 9 - i }]));
    expect(setUp(specs).choose(2)).toBe('hi');
  });
});

it.each([
  ['nothing while the own one keeps up', { a: { ms: 200, open: 1 }, B: {} }, 'a'],
  ['requests once the own one takes over twice the assumed 100 ms', { a: { ms: 201 }, B: {} }, 'B'],
  ['nothing if it is as slow', { a: { ms: 900 }, B: { ms: 500, replies: 1 } }, 'a'],
  ['nothing if it is silent', { a: { ms: 900 }, B: { health: { path: 'silent' } } }, 'a'],
  ['requests if it has been twice as quick', { a: { ms: 90 }, B: { ms: 20, replies: 20 } }, 'B'],
  [
    'nothing if an untried member is assumed to be as slow as a tried one',
    { a: { ms: 300 }, B: { ms: 200, replies: 20 }, C: {} },
    'a',
  ],
  [
    'requests sooner if the own one has been quick before',
    { a: { ms: 20, replies: 80, health: { path: 'silent' } }, b: { ms: 90 }, C: {} },
    'C',
  ],
  ['nothing if the own one was slow only under a queue', { a: { ms: 900, depth: 10 }, B: {} }, 'a'],
  ['nothing because it has failed quickly', { a: { ms: 150 }, B: { errors: 9 }, C: {} }, 'a'],
  ['nothing of a burst of 127', { a: { open: 127 }, B: {} }, 'a'],
  ['the rest of a longer burst', { a: { open: 128 }, B: {} }, 'B'],
  ['no more of it than the own one', { a: { open: 128 }, B: { open: 128 } }, 'a'],
  ['nothing below twice a queue that was answered in time', { a: { ms: 20, depth: 100, open: 199 }, B: {} }, 'a'],
  ['what exceeds that', { a: { ms: 20, depth: 100, open: 200 }, B: {} }, 'B'],
  [
    'a burst if such a queue was answered late',
    { a: { ms: 900, depth: 100, health: { path: 'silent' } }, b: { open: 128 }, C: {} },
    'C',
  ],
])('another zone gets %s', (_, specs, chosen) => {
  expect(setUp(specs).choose()).toBe(chosen);
});

it.each([
  ['one that is as quick', { b: { ms: 100 } }, 0, 'b'],
  ['none that is slower', { b: { ms: 101 } }, 0, undefined],
  ['a slower one if the waiting requests would take as long', { b: { ms: 300 } }, 4, 'b'],
  ['none that is slower than that', { b: { ms: 301 } }, 4, undefined],
  ['none whose own queue is too long', { b: { ms: 100, open: 3 } }, 4, undefined],
  ['one in another zone if that halves the wait', { B: {} }, 2, 'B'],
  ['none in another zone that gains less', { B: {} }, 1, undefined],
  ['one of the own zone first', { B: {}, c: {} }, 9, 'c'],
  ['none that is swamped', { b: { isSwamped: true } }, 9, undefined],
  [
    'a swamped one if it is swamped itself',
    { a: { ms: 100, open: 2, isSwamped: true }, b: { isSwamped: true } },
    9,
    'b',
  ],
])('a full member with two open requests is replaced by %s', (_, others, share, chosen) => {
  const { balancer, of } = setUp({ a: { ms: 100, open: 2 }, ...others });
  expect(balancer.chooseInstead(of('a'), share, ['a'], NOW)?.member.id).toBe(chosen);
});

it.each([
  [{ a: {}, b: { health: { path: 'cut' } } }, { b: 'unreachable' }],
  [{ a: {}, b: { errors: 3 } }, {}],
  [{ a: {}, b: { errors: 4 } }, { b: 'failing' }],
  [{ a: { errors: 3 }, b: { errors: 6 } }, {}],
  [{ a: { ms: 20 }, b: { ms: 80 } }, {}],
  [{ a: { ms: 20 }, b: { ms: 81 } }, { b: 'slow' }],
  [{ a: { ms: 20 }, B: { ms: 900, errors: 9 } }, {}],
])('of the members %j, those that do much worse than their zone are %j', (specs, avoided) => {
  expect(Object.fromEntries(setUp(specs).balancer.avoided(NOW))).toEqual(avoided);
});

it('a member keeps its measurements when another leaves', () => {
  const { balancer, of } = setUp({ a: { ms: 70 }, b: {} });
  const { member, health } = of('a');
  balancer.setMembers([member], () => health);
  expect(balancer.candidates.map(({ measuredMs }) => measuredMs)).toEqual([70]);
});
