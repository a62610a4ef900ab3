import { expect, it } from 'vitest';
import { attributes, cells, find, openPage, text, texts } from './open-page.js';
import { cache, service, warn } from './views.js';

const FIGURES = { hitRatio: 0.9, readsPerSecond: 50, loadsPerSecond: 5, invalidationsPerSecond: 3, sentPerSecond: 1 };
const replica = (name, state, own = {}) => ({ id: name, name, state, problems: [], ...own });
const open = (...caches) => openPage('#caches', { caches });

const hidden = () => attributes('#no-caches[hidden], #cache-details[hidden]', 'id');

it('says that there are no caches until one is reported', async () => {
  const page = await open();
  expect(hidden()).toEqual(['cache-details']);
  await page.show({ caches: [cache('shop')] });
  expect([hidden(), text('#cache-name')]).toEqual([['no-caches'], 'GwyhCache of shop']);
  await page.show({});
  expect([hidden(), cells('#cache-list tr')]).toEqual([['cache-details'], []]);
});

it('lists each cache with its problems, its figures and its most frequent flushes first', async () => {
  const replicas = [replica('a', 'current', { figures: FIGURES }), replica('b', 'down'), replica('c', 'down')];
  const problems = [warn('cache behind'), warn('cache partitioned')];
  await open(
    cache('shop', { replicas, problems, figures: FIGURES, entries: 1_200, flushes: { join: 1, freeze: 4, gap: 2 } }),
    cache('blog', { type: 'GwyhKeyvStore', figures: FIGURES }),
    cache('new'),
  );
  expect(cells('#cache-list tr')).toEqual([
    [
      'shop',
      'cache behind\ncache partitioned',
      'GwyhCache',
      '1 of 3',
      '90 %',
      '1.2K',
      '50',
      '5',
      '4 freeze, 2 gap, 1 join',
    ],
    ['blog', 'ok', 'GwyhKeyvStore', '0 of 0', '90 %', '–', '50', '5', '0'],
    ['new', 'no figures', 'GwyhCache', '0 of 0', '–', '–', '–', '–', '0'],
  ]);
  expect(attributes('#cache-list tr', 'data-level')).toEqual(['warn', 'ok', 'unknown']);
});

it('lists the replicas with their problems or their state, and their last flush', async () => {
  const flushed = { flushes: { gap: 2 }, lastFlush: { agoMs: 180_000, reason: 'gap', entries: 1_500 } };
  const problems = [warn('wrong cache entries'), warn('cache behind')];
  const states = ['current', 'behind', 'partitioned', 'silent', 'down', 'unknown'];
  const first = replica('a', 'current', { ...flushed, problems, entries: 7, figures: FIGURES });
  await open(cache('shop', { replicas: [first, ...states.map(state => replica(state, state))] }));
  expect(cells('#cache-replicas tr').slice(0, 2)).toEqual([
    ['a', 'wrong cache entries\ncache behind', '90 %', '7', '50', '5', '3', '2 gap', '3 min ago: gap, 1.5K dropped'],
    ['current', 'current', ...Array(7).fill('–')],
  ]);
  expect(attributes('#cache-replicas tr', 'data-level').join(' ')).toBe('warn ok ok warn warn fail unknown');
});

it('shows the first cache until the user selects a row, or follows the link of a service', async () => {
  const caches = ['shop', 'blog', 'wiki'].map(name => cache(name));
  const page = await openPage('#caches', { caches, services: [service('wiki')] });
  expect(text('#cache-name')).toBe('GwyhCache of shop');
  find('#cache-list [data-key=blog]').focus();
  find('#cache-links').click();
  expect(text('#cache-name')).toBe('GwyhCache of blog');
  expect(attributes('#cache-list tr', 'aria-current')).toEqual(['false', 'true', 'false']);
  page.go('#services');
  expect([texts('#cache-links a'), attributes('#cache-links a', 'href')]).toEqual([['cache: no figures'], ['#caches']]);
  find('#cache-links a').dispatchEvent(new document.defaultView.Event('click', { bubbles: true }));
  page.go('#caches');
  expect(text('#cache-name')).toBe('GwyhCache of wiki');
});

const notes = () => texts('#cache-checks, #cache-unshared, #cache-missing');

it('mentions checks, unshared loads and missing figures only if there are some', async () => {
  const reporting = replica('a', 'current', { figures: FIGURES });
  const page = await open(cache('shop', { replicas: [reporting] }));
  expect(notes()).toEqual(['', '', '']);
  const replicas = [reporting, replica('b', 'silent')];
  const counts = { verified: { checks: 2, findings: 1 }, unshared: { size: 1, class: 3 } };
  await page.show({ caches: [cache('shop', { ...counts, replicas })] });
  expect(notes()).toEqual([
    '1 finding in 2 checks',
    'Unshared loads: 3 class, 1 size',
    'The figures of 1 of 2 replicas are missing.',
  ]);
});

it('charts fetches beside the loads once the history has some', async () => {
  const figures = { ...FIGURES, fetchesPerSecond: 8, flushesPerMinute: 2 };
  const history = [{ x: 0, loadsPerSecond: 6 }];
  const page = await open(cache('shop', { figures, history }));
  const charts = [
    ['Hit ratio', '', '90 %', ''],
    ['Loads per second', '', '5', 'max 6'],
    ['Invalidations per second', '1 sent', '3 in all', ''],
    ['Flushes in the last minute', '', '2', ''],
  ];
  expect(cells('#cache-charts figcaption')).toEqual(charts);
  await page.show({ caches: [cache('shop', { figures, history: [...history, { x: 1, fetchesPerSecond: 8 }] })] });
  expect(cells('#cache-charts figcaption')).toEqual(
    charts.with(1, ['Loads and fetches per second', '8 fetched', '5 loaded', 'max 8']),
  );
});

it('every view announces a partition, and names up to three lost members once each', async () => {
  const page = await openPage('#services', { caches: [cache('shop', { replicas: [replica('a', 'behind')] })] });
  expect(text('#partition')).toBe('');
  const announcementOf = async (...lists) => {
    const replicas = [replica('a', 'current'), replica('b', 'partitioned')];
    await page.show({
      caches: [cache('blog'), ...lists.map((lostMembers, i) => cache(`s${i}`, { replicas, lostMembers }))],
    });
    return text('#partition');
  };
  expect(await announcementOf([])).toBe(
    'Caches may miss invalidations. A member or seed does not answer, or has just returned.',
  );
  expect(await announcementOf(['x', 'y'], ['y', 'z'])).toBe(
    'Caches may miss invalidations. Crashed or cut off: x, y, z.',
  );
  expect(await announcementOf([...'vwxyz'])).toBe(
    'Caches may miss invalidations. Crashed or cut off: v, w, x and 2 more.',
  );
});
