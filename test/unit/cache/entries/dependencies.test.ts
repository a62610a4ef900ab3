import { describe, expect, it, onTestFinished } from 'vitest';
import { CrashExpiry } from '../../../../lib/cache/bus/crash-expiry.js';
import { mergeBases } from '../../../../lib/cache/entries/basis.js';
import { CopyWarnings } from '../../../../lib/cache/entries/copy-warnings.js';
import { ANY_TAG, ANYTHING, Dependencies, keyTag } from '../../../../lib/cache/entries/dependencies.js';
import {
  dropReasonOf,
  EntryTable,
  heldSlotOf,
  idOfSlot,
  slotOf,
  slotOfId,
  withinTagBudget,
} from '../../../../lib/cache/entries/entry-table.js';
import { valueOf } from '../../../../lib/cache/entries/outcome.js';
import { CommitRechecks } from '../../../../lib/cache/entries/rechecks.js';
import { times } from '../cache-lab.js';

const crashes = new CrashExpiry(performance, 30_000);
const create = () => Object.assign(new Dependencies({ sequence: 1 }, crashes), { bases: new Map() });
const basis = (tags, startedAt, handlerStartedAt, sourceLagMs) => ({ tags, startedAt, handlerStartedAt, sourceLagMs });
const outcomeAt = (at, more) => ({
  tags: ['t'],
  since: { at },
  trustedUntil: at + 1,
  recheckAt: at + 2,
  bases: [basis(['k'], at, at, 0)],
  ...more,
});

describe('a loader', () => {
  it('inherits the earliest of each time from the values that it reads', () => {
    const dependencies = create();
    [outcomeAt(10, { loadMs: 50 }), outcomeAt(20, { loadMs: 5 }), outcomeAt(30)].forEach((each, i) =>
      dependencies.addOutcome(each, 7 + i, crashes),
    );
    expect(dependencies).toMatchObject({
      oldestAt: 10,
      trustedUntil: 11,
      recheckAt: 12,
      exposedAt: 10,
      exposedEndAt: 25,
    });
    expect([dependencies.tags.get('t'), dependencies.bases.get('k').startedAt]).toEqual([7, 10]);
    dependencies.addOutcome(outcomeAt(40, { bases: undefined }), 9, crashes);
    expect(dependencies.bases).toBeUndefined();
  });

  it('depends on anything since its start beyond 10,000 tags, and on nothing after its end', () => {
    const [dependencies, ended] = [create(), create()];
    dependencies.add(times(10_000, String), 5);
    expect(dependencies.tags.size).toBe(10_000);
    for (const tag of ['more', 'further']) dependencies.add([tag], 5);
    expect([[...dependencies.tags], dependencies.bases]).toEqual([ANYTHING.map(tag => [tag, 1]), undefined]);
    ended.add(['a'], 5);
    ended.end();
    ended.add(['b'], 5);
    expect([ended.tags.size, ended.bases]).toEqual([0, undefined]);
  });

  it('that reads two loads of one key assumes the worst of both', () => {
    const [a, b] = [basis(['k', 'a'], 1, 9, 5), basis(['k', 'b'], 2, 8, 6)];
    expect(mergeBases(a, b)).toEqual(basis(['k', 'a', 'b'], 1, 8, 6));
  });
});

it.each([
  [26, 249_974, 1, true],
  [26, 249_975, 1, false],
  [25, 1e9, 1, true],
  [26, 499_974, 20_000, true],
])('an entry keeps %i tags beside %i others, with a maxEntries of %i: %s', (count, held, maxEntries, isKept) => {
  const entry = { tags: ['own', ...times(count - 1, keyTag)], ownTagCount: 1 };
  expect(withinTagBudget(entry, held, maxEntries).tags).toEqual(isKept ? entry.tags : ['own', ...ANYTHING]);
  expect(withinTagBudget({ tags: times(count, String) }, held, maxEntries).tags).toHaveLength(count);
});

it.each([
  ['own', [keyTag('/inner')], undefined],
  [keyTag('/inner'), [keyTag('/inner')], 'inherited'],
  [ANY_TAG, [ANY_TAG], 'unknown-tags'],
  [ANY_TAG, ANYTHING, 'too-many-tags'],
])('the tag %s drops an entry that has inherited %j for the reason %s', (tag, inherited, reason) => {
  expect(dropReasonOf({ tags: ['own', ...inherited], ownTagCount: 1 }, tag)).toBe(reason);
});

it("an entry and the home's copy of it count once, and the copy has no tag for its own key", () => {
  const table = new EntryTable({ maxEntries: 9 });
  table.set('k', { tags: ['t', keyTag('/other')], releaseAt: Infinity });
  for (const id of ['/k', '/other']) table.set(heldSlotOf(id), { tags: [keyTag(id), 't'], releaseAt: Infinity });
  expect([table.countWithTag('t'), table.peekAll('/k').length, table.peekAll('/other')]).toMatchObject([
    2,
    2,
    [{ tags: ['t'] }],
  ]);
});

it.each(['k', '\0/k', 'x'.repeat(255), 'x'.repeat(256)])('a slot leads to its id and back (%#)', key => {
  const slot = slotOf('', key);
  expect([slotOfId(idOfSlot(slot)), slot === key]).toEqual([slot, key === 'k' || key.length === 255]);
});

it.each([
  [{}, 'copy'],
  [{ isExclusive: true }, 'value'],
  [{ kind: 'single-use' }, 'value'],
  [{ value: undefined }, undefined],
])('a reader of an outcome with %j gets the %s', (fields, expected) => {
  expect(valueOf({ kind: 'value', value: 'value', ...fields }, () => 'copy')).toBe(expected);
});

it.each([
  [{}, 999, undefined, 1_000],
  [{}, 1_000, undefined, 4_000],
  [{}, 9_999, undefined, 10_000],
  [{}, 10_000, undefined, Infinity],
  [{ isFollowed: true }, 999, 0, 1_000],
  [{ isFollowed: true }, 1_000, 0, Infinity],
  [{ isFollowed: true }, 1_000, -1, 4_000],
  ['lost', 9_999, undefined, 19_999],
  ['lost', 10_000, undefined, Infinity],
])(
  'with a commitLagMs of 10 s, after the invalidation %j, a load at %i ms in a handler from %s is rechecked at %d',
  (fields, at, handlerAt, expected) => {
    performance.now = () => 0;
    onTestFinished(() => void delete performance.now);
    const rechecks = new CommitRechecks({ commitLagMs: 10_000, jobLagMs: 10_000 }, 9);
    if (fields === 'lost') rechecks.recordLoss();
    else rechecks.record({ kind: 'tag', id: 't', ...fields });
    expect([rechecks.recheckAt(['t'], at, handlerAt), rechecks.latestOf(['t'])]).toEqual([expected, 0]);
  },
);

class Row {
  id = 1;
}
const throwing = () => ({ toJSON: () => JSON.parse('{') });
const after = (count, part) => [...times(count, () => 0), part];

it.each([
  ['turned', after(3, new Row()), after(3, { id: 1 })],
  ['', after(4, new Row()), after(4, { id: 1 })],
  ['turned', new Map([[1, new Row()]]), new Map([[1, { id: 1 }]])],
  ['turned', new Set([new Row()]), new Set([{ id: 1 }])],
  ['turned', { ...after(63, new Row()) }, { ...after(63, { id: 1 }) }],
  ['', { ...after(64, new Row()) }, { ...after(64, { id: 1 }) }],
  ['', new Row(), new Row()],
  ['changed', { a: new Row() }, {}],
  ['changed', {}, throwing()],
  ['', throwing(), throwing()],
  ['', throwing(), {}],
])('a copy draws the warning "%s" once (%#)', (verb, original, copy) => {
  const verbs = [];
  const warnings = new CopyWarnings({ warn: (_, message) => verbs.push(/has (\w+)/.exec(message)[1]) });
  times(2, () => warnings.check('k', original, copy));
  expect(verbs.join()).toBe(verb);
});
