import { expect, it } from 'vitest';
import { lookUp } from '../../../../lib/cache/bus/lookup.js';
import { times } from '../scripted-node.js';

const FACTS = { since: { at: 100 }, tags: [], keysRead: [], expiresInMs: Infinity };
const cacheOf = (ids, facts = {}, topic = 'cache') => ({
  topic,
  ids: () => ids,
  inspect: id => (ids.includes(id) ? { ...FACTS, ...facts } : undefined),
  countWithTag: id => (ids.includes(id) ? 3 : 0),
});
const find = (caches, kind = 'key') => lookUp(caches, { kind, name: 'k', namespace: [] }, 350.2);

it('a key is counted in all caches, and described for ten', () => {
  const { count, entries } = find([cacheOf([]), ...times(11, () => cacheOf(['/k']))]);
  expect([count, entries]).toEqual([
    11,
    times(10, () => ({ type: 'GwyhCache', ageMs: 250, tags: [], keysRead: [], omitted: 0 })),
  ]);
});

it('a tag is only counted, and not in Keyv stores', () => {
  expect(find([cacheOf(['/k']), cacheOf(['/k']), cacheOf(['/k'], {}, 'keyv')], 'tag')).toMatchObject({
    count: 6,
    entries: [],
  });
});

const names = count => times(count, i => `/${i}`);

it('an entry lists 50 distinct tags and keys, and counts the rest', () => {
  const facts = { tags: ['4:shop', '/0', ...names(52)], keysRead: names(53), expiresInMs: 9.6 };
  const listed = times(50, String);
  expect(find([cacheOf(['/k'], facts)]).entries).toMatchObject([
    { tags: listed, keysRead: listed, omitted: 5, expiresInMs: 10 },
  ]);
});

it('five other namespaces with exactly that name are suggested', () => {
  const ids = ['/k', '1:x/book', ...times(6, i => `1:${i}/k`)];
  expect(find([cacheOf(ids)]).otherNamespaces).toEqual(times(5, i => [String(i)]));
});
