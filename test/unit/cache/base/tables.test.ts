import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseId, targetsOf } from '../../../../lib/cache/base/cache-name.js';
import { CheckCounts } from '../../../../lib/cache/base/check-counts.js';
import { findDifference } from '../../../../lib/cache/base/difference.js';
import { estimateBytes } from '../../../../lib/cache/base/estimate-bytes.js';
import { ExpiringTable } from '../../../../lib/cache/base/expiring-table.js';
import { idOf, outerPathOf } from '../../../../lib/cache/base/invalidation.js';
import { Race, RacingLoader } from '../../../../lib/cache/base/race.js';
import { TaggedTable } from '../../../../lib/cache/base/tagged-table.js';
import { times } from '../cache-lab.js';

const shared = {};
const dated = at => ({ at: new Date(at), bytes: Buffer.of(at), deep: { a: { b: { c: at } } } });

it.each([
  [1, 8],
  ['ab', 34],
  ['aĀ', 36],
  [Buffer.alloc(10), 42],
  [new ArrayBuffer(10), 42],
  [[1, null], 48],
  [new Set([1]), 40],
  [new Map([[1, 2]]), 48],
  [{ ab: 1 }, 74],
  [[shared, shared], 72],
])('an estimate counts 8 bytes for a reference, 24 for a header, and the content (%#)', (value, bytes) => {
  expect(estimateBytes(value, bytes)).toBe(bytes);
});

it('an estimate stops at its limit', () => {
  expect(estimateBytes([1, 2], 47)).toBe(Infinity);
});

describe('a table', () => {
  it('counts evictions, but no replaced or deleted rows, and forgets their tags', () => {
    const table = new TaggedTable(2, 10);
    for (const [id, bytes] of [
      ['a', 1],
      ['b', 1],
      ['b', 2],
      ['c', 1],
      ['d', 9],
    ])
      table.set(id, { tags: [id, 'all'], bytes });
    expect([table.evictions, table.bytes, table.hasTag('all'), table.hasTag('a')]).toEqual([2, 10, true, false]);
    expect([table.delete('c'), table.delete('c'), [...table.ids('tag')].sort()]).toEqual([true, false, ['all', 'd']]);
    table.clear();
    expect([table.size, table.hasTag('all'), table.evictions]).toEqual([0, false, 2]);
  });

  it.each([
    [false, ['later', 'never']],
    [true, ['due', 'later', 'never']],
  ])('of a node that is closed (%s) keeps %j in a sweep', (isClosed, kept) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const table = new ExpiringTable({ maxEntries: 9, node: { isClosed }, now: () => 5 });
    for (const [id, releaseAt] of [
      ['due', 5],
      ['later', 5],
      ['later', 6],
      ['never', Infinity],
    ])
      table.set(id, { tags: [], releaseAt });
    table.sweep();
    expect([...table.ids('key')].sort()).toEqual(kept);
  });
});

it('checks are counted for 100 prefixes, and together for the others', () => {
  const counts = new CheckCounts();
  for (const prefix of [...times(102, String), '0']) counts.add(prefix, 'wrong', 2);
  expect(
    counts
      .list()
      .filter(({ wrong }) => wrong === 4)
      .map(({ prefix }) => prefix),
  ).toEqual(['0', '(other)']);
});

it.each([
  ['key', [], ['cache /k', 'keyv 0:/k', 'keyv 4:keyv/k', 'keyv 4:keyv/keyv:k']],
  ['key', ['a'], ['cache 1:a/k', 'keyv 1:a/k', 'keyv 1:a/a:k']],
  ['key', ['a', 'b'], ['cache 1:a1:b/k']],
  ['tag', [], ['cache /k']],
])('a %s in the namespace %j has the ids %j, which lead back to it', (kind, namespace, ids) => {
  const targets = targetsOf({ kind, name: 'k', namespace });
  expect(targets.map(({ topic, invalidation }) => `${topic} ${invalidation.id}`)).toEqual(ids);
  expect(targets.map(({ topic, invalidation }) => parseId(topic, invalidation.id))).toEqual(
    ids.map(() => ({ namespace, name: 'k' })),
  );
});

it('a name keeps its prefix outside the namespace of a Keyv', () => {
  expect([parseId('keyv', '0:/:k').name, parseId('cache', '1:a/a:k').name]).toEqual([':k', 'a:k']);
});

it('the outermost namespace of a hashed id is unknown', () => {
  const ids = ['/k', '1:a1:b/k', idOf('1:a', 'x'.repeat(252)), idOf('1:a', 'x'.repeat(253))];
  expect(ids.map(id => outerPathOf({ kind: 'key', id }))).toEqual(['', '1:a', '1:a', undefined]);
});

it('a race has one owner until its last loader has ended', () => {
  const race = new Race();
  const first = new RacingLoader(race);
  const { owner } = race;
  const second = new RacingLoader(race);
  first.end('returned', 0);
  expect(race.owner).toBe(owner);
  second.end('threw', 5);
  expect([typeof owner, race.owner, first.runsUntil, second.runsUntil]).toEqual([
    'object',
    undefined,
    -Infinity,
    60_005,
  ]);
});

it.each([
  [[dated(1), dated(2)], [dated(2), dated(1)], { kind: 'order', path: [] }],
  [[[1, 2], [3]], [[3], [2, 1]], { kind: 'order', path: [] }],
  [[{ id: 1, __a__: 1 }, { id: 2 }], [{ id: 2 }, { id: 1 }], { kind: 'order', path: [] }],
  [
    { a: [1, 2], b: [1, 2] },
    { a: [2, 1], b: [2, 1] },
    { kind: 'order', path: ['a'] },
  ],
  [new Set([[1, 2]]), new Set([[2, 1]]), { kind: 'value', path: [] }],
  [new Map([['a', 1]]), new Map([['b', 1]]), { kind: 'value', path: [] }],
  [new Map([[{ id: 1 }, 1]]), new Map([[{ id: 1 }, 1]]), undefined],
  [{ __a__: 1 }, { __a__: 2 }, { kind: 'value', path: ['__a__'] }],
  [{ [Symbol.for('a')]: 1 }, {}, { kind: 'value', path: [Symbol.for('a')] }],
  [{ a: Promise.resolve(1), b: dated }, {}, undefined],
  [dated, times, undefined],
  [dated, 1, { kind: 'value', path: [] }],
  [{ toJSON: () => 'a' }, { toJSON: () => 'a' }, undefined],
  [[], {}, { kind: 'value', path: [] }],
  [new Map(), {}, { kind: 'value', path: [] }],
  [new Set(), {}, { kind: 'value', path: [] }],
  [new Date(0), {}, { kind: 'value', path: [] }],
  [/a/, /b/, { kind: 'value', path: [] }],
])('two values are compared by their data, from either side (%#)', (a, b, difference) => {
  expect([findDifference(a, b), findDifference(b, a)]).toEqual([difference, difference]);
});
