import { describe, expect, it } from 'vitest';
import { handlerName } from '../../../../../lib/runtime/messaging/messages.js';
import { findEdits } from '../../../../../lib/runtime/routing/directory/catalog-edits.js';
import { ChangeLog } from '../../../../../lib/runtime/routing/directory/change-log.js';
import {
  Catalog,
  decodeReferences,
  EMPTY_PROFILE,
  encodeEdited,
  encodeProfiles,
  encodeReferences,
  ProfileDecoder,
  profileRecord,
} from '../../../../../lib/runtime/routing/directory/profile.js';

const idOf = number => number.toString(16).padStart(32, '0');
const ID = idOf(1);
const CATALOG = '{"names":["a"],"patterns":[]}';
const recordOf = (number, catalog, tags = {}) =>
  profileRecord(idOf(number), 1, { tags, catalog }, { service: 's', host: 'h' });
const bodyOf = (...lines) =>
  Buffer.from(lines.map(line => `${typeof line === 'string' ? line : JSON.stringify(line)}\n`).join(''));

it('a catalog serves its names, and its patterns within their namespace', () => {
  const catalog = new Catalog(['x\0a', 'xy', 'z\0a'], ['x\0b.*']);
  const names = [
    ['x', 'a'],
    ['x', 'b.c'],
    ['z', 'b.c'],
    ['x', 'c'],
  ];
  expect(names.map(each => catalog.serves(handlerName(...each)))).toEqual([true, true, false, false]);
  expect(catalog.namesIn('x')).toEqual([
    { fullName: 'x\0a', isPattern: false },
    { fullName: 'x\0b.*', isPattern: true },
  ]);
});

it('a catalog is withdrawn if it says so of its names or of its groups', () => {
  const catalogs = [
    new Catalog(['gwyh\0draining'], []),
    new Catalog([], [], undefined, { draining: true }),
    new Catalog([], []),
  ];
  expect(catalogs.map(({ isWithdrawn }) => isWithdrawn)).toEqual([true, true, false]);
});

it('references travel in messages of at most 4,096 bytes, which must be whole', () => {
  const references = Array.from({ length: 200 }, (_, i) => ({ author: idOf(i), version: i * 2 ** 32 }));
  const bodies = [...encodeReferences(references)];
  expect(bodies.map(({ length }) => length)).toEqual([186 * 22, 14 * 22]);
  expect(bodies.flatMap(body => decodeReferences(body))).toEqual(references);
  expect(decodeReferences(bodies[0].subarray(1))).toBeUndefined();
});

it('profiles travel in messages of at most 128 KiB, each of which has their catalog once', () => {
  const catalog = new Catalog(['only once'], []);
  const records = Array.from({ length: 70 }, (_, i) => recordOf(i, catalog, { long: 'x'.repeat(4_000) }));
  const bodies = [...encodeProfiles(records)];
  expect(bodies.map(body => String(body).split('only once').length - 1)).toEqual([1, 1, 1]);
  expect(Math.max(...bodies.map(({ length }) => length))).toBeLessThanOrEqual(131_072);
  expect(bodies.flatMap(body => new ProfileDecoder().decode(body)).map(({ json }) => json)).toEqual(
    records.map(({ json }) => json),
  );
  expect([...encodeProfiles([])]).toEqual([]);
});

it('edits copy neighbouring names as one piece, and join new text', () => {
  const base = 'first name,second name,x,third name';
  expect(findEdits(base, base)).toEqual([[0, base.length]]);
  expect(findEdits(base, 'x,new,first name,second name,x,end')).toEqual(['x,new,', [0, 25], 'end']);
});

describe('a message with profiles', () => {
  const base = recordOf(
    1,
    new Catalog(
      Array.from({ length: 20 }, (_, i) => `a long name ${i}`),
      [],
    ),
  );
  const decode = body => new ProfileDecoder(({ version }) => (version === 1 ? base : undefined)).decode(body);
  const RECORD = [ID, 1, {}, 's', 'h'];

  it.each([
    ['has no catalog', [RECORD]],
    ['has a catalog that is no JSON', ['{', RECORD]],
    ['has names that are no strings', [{ names: [1], patterns: [] }, RECORD]],
    ['has no host', [CATALOG, [ID, 1, {}, 's']]],
    ['has a service that is no text', [CATALOG, [ID, 1, {}, 7, 'h']]],
    ['has no patterns', [{ names: [] }, RECORD]],
    ['has a record that is no list', [CATALOG, '7']],
    ['has an author that is no string', [CATALOG, [[ID], 1, {}, 's', 'h']]],
    ['has an author that is no id', [CATALOG, ['abc', 1, {}, 's', 'h']]],
    ['has tags that are no strings', [CATALOG, [ID, 1, { a: 1 }, 's', 'h']]],
    ...['1', 1.5, -1, 2 ** 48].map(version => [
      `has the version ${JSON.stringify(version)}`,
      [CATALOG, [ID, version, {}, 's', 'h']],
    ]),
    ['has edits that are no JSON', ['{"base":[', RECORD]],
    ['has edits that are no list', [{ base: [ID, 1], edits: 7 }, RECORD]],
    ['has edits that add a line', [{ base: [ID, 1], edits: [`${CATALOG}\n`] }, RECORD]],
  ])('is malformed if it %s', (_, lines) => {
    expect(decode(bodyOf(...lines))).toBeUndefined();
  });

  it('is malformed without its last line break', () => {
    expect(decode(bodyOf(CATALOG, RECORD).subarray(0, -1))).toBeUndefined();
  });

  it('names a member, and freezes its tags', () => {
    const records = decode(bodyOf(CATALOG, RECORD));
    expect(records.map(({ name }) => name)).toEqual([{ service: 's', host: 'h' }]);
    expect(Object.isFrozen(records[0].tags)).toBe(true);
  });

  it('has a catalog as edits only if that is shorter, and needs their base', () => {
    const similar = new Catalog([...JSON.parse(base.catalog.json).names, 'new'], []);
    const line = encodeEdited(similar, base);
    expect(line.length).toBeLessThan(similar.json.length / 2);
    expect(decode(bodyOf(line, RECORD))[0].catalog.json).toBe(similar.json);
    expect(decode(bodyOf(encodeEdited(similar, { ...base, version: 2 }), RECORD))[0].catalog).toBe(
      EMPTY_PROFILE.catalog,
    );
    expect(encodeEdited({ json: CATALOG }, base)).toBe(CATALOG);
  });
});

it('equal catalogs are shared, and those that no member has are forgotten after every 64 new ones', () => {
  const held = [];
  const decoder = new ProfileDecoder(undefined, () => held);
  const read = name =>
    decoder.decode(bodyOf({ names: [String(name)], patterns: [] }, [ID, 1, {}, 's', 'h']))[0].catalog;
  held.push(read('held'));
  const unused = read('unused');
  for (let i = 0; i < 61; i++) read(i);
  expect(read('unused')).toBe(unused);
  read('last');
  const again = read('unused');
  expect([again === unused, read('unused') === again, read('held') === held[0]]).toEqual([false, true, true]);
});

function setUp() {
  const log = new ChangeLog();
  const entries = [1, 2, 3].map(change => ({
    change,
    at: 100 * change,
    record: recordOf(change, new Catalog([], [])),
  }));
  for (const entry of entries) log.add(entry);
  const find = (before, key = 's', excluded = []) => log.replicaFinder(before, new Map(excluded))(key)?.change;
  return { log, entries, find };
}

describe('the log of changes', () => {
  it('finds entries by number and by time', () => {
    const { log, entries } = setUp();
    expect(log.after(1)).toEqual(entries.slice(1));
    expect([100, 101, 999].map(time => log.lastChangeBefore(time))).toEqual([0, 1, 3]);
  });

  it('finds the earliest replica that precedes a change, by service or by catalog', () => {
    const { entries, find } = setUp();
    expect([find(2), find(2, entries[0].record.catalog.json), find(1), find(2, 'other')]).toEqual([
      1,
      1,
      undefined,
      undefined,
    ]);
    expect(find(3, 's', [[ID]])).toBe(2);
  });

  it('takes neither an absent nor a deleted member for a replica', () => {
    const { log, entries, find } = setUp();
    log.retire(entries[0]);
    log.delete(entries[1]);
    expect([find(9), log.after(0).map(({ change }) => change)]).toEqual([3, [1, 3]]);
  });
});
