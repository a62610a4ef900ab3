import { expect, it } from 'vitest';
import * as format from '../../../../lib/dashboard/page/format.js';

const { formatAge, formatBytes, formatCache, formatMs, formatNumber, formatRatio, formatTraffic } = format;

it('an unknown figure is a dash', () => {
  expect([formatNumber, formatMs, formatRatio, formatBytes].map(each => each(undefined))).toEqual(Array(4).fill('–'));
});

it('numbers and ratios have at most one decimal', () => {
  expect([0, 0.26, 999, 1_234, 5e6].map(formatNumber)).toEqual(['0', '0.3', '999', '1.2K', '5M']);
  expect([0, 0.9351, 1].map(formatRatio)).toEqual(['0 %', '93.5 %', '100 %']);
});

it('a latency loses its decimal at 10 ms, and is in seconds from 1,000 ms', () => {
  expect([9.94, 10, 999, 1_000, 2_540].map(formatMs)).toEqual(['9.9 ms', '10 ms', '999 ms', '1.0 s', '2.5 s']);
});

it('an age takes the next unit once it has two of them', () => {
  expect([1_400, 119e3, 120e3, 7_140e3, 7_200e3].map(formatAge)).toEqual(['1 s', '119 s', '2 min', '119 min', '2 h']);
});

it.each([
  [0, '0 B'],
  [0.2, '0 B'],
  [5, '5 B'],
  [999, '999 B'],
  [1_000, '1.0 kB'],
  [10_000, '10 kB'],
  [2.5e6, '2.5 MB'],
  [3e9, '3.0 GB'],
  [4e12, '4000 GB'],
])('%d bytes are %s', (bytes, text) => {
  expect(formatBytes(bytes)).toBe(text);
});

it('traffic names its latency and its errors only if it has some', () => {
  expect(formatTraffic({ perSecond: 20, errorRatio: 0 })).toEqual(['20/s', '']);
  expect(formatTraffic({ perSecond: 20, meanMs: 3.5, errorRatio: 0.02 })).toEqual(['20/s · 3.5 ms', '2 % errors']);
});

it.each([
  [{ type: 'GwyhCache' }, 'cache: no figures'],
  [{ type: 'GwyhCache', figures: {} }, 'cache: no reads'],
  [{ type: 'GwyhKeyvStore', figures: { hitRatio: 0 } }, 'Keyv: 0 % hits'],
])('the cache %j is summed up as "%s"', (cache, text) => {
  expect(formatCache(cache)).toBe(text);
});

it.each([
  ['abcdefghi', 9, 'abcdefghi'],
  ['abcdefghij', 9, 'abcd…ghij'],
  ['checkout-7d9f8b6c5-x2k4q', 16, 'checkout-…-x2k4q'],
  ['192.168.100.200:6969', 14, '192.168.…:6969'],
  ['🇩🇪🇫🇷🇮🇹🇪🇸🇵🇱🇳🇱', 5, '🇩🇪🇫🇷…🇵🇱🇳🇱'],
])('%s in %i characters is %s', (name, length, short) => {
  expect(format.shorten(name, length)).toBe(short);
});

it('only one of a thing is singular', () => {
  expect([0, 1, 2].map(count => format.plural(count, 'hop'))).toEqual(['0 hops', '1 hop', '2 hops']);
});

it.each([
  ['up', undefined, 'up'],
  ['up', 'no answer', 'unknown'],
  ['suspect', 'no answer', 'suspect'],
])('a member that is %s with the problem %s is marked as %s', (state, problem, mark) => {
  expect(format.markOf({ state, problem })).toBe(mark);
});
