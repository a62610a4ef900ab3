import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { list } from '../../unit/nest/codec/generated-data.js';

const keyed = (length, key) => Object.fromEntries(list(length, i => [key(i), i]));
const jsonOf = row => JSON.stringify(list(Math.ceil(300_000 / JSON.stringify(row(999)).length), row));

const ROWS = [
  ['a sparse integer key', i => ({ [i % 1_500]: 1 })],
  ['the key 0', () => ({ 0: 1 })],
  ['the key 0 and a name', () => ({ 0: 1, a: 1 })],
  ['an integer key among 30 names', () => ({ 900: 1, ...keyed(30, k => `d${k}`) })],
  ['4 dense integer keys', () => keyed(4, k => k)],
  ['18 dense integer keys', () => keyed(18, k => k)],
  ['spread integer keys', () => keyed(5, k => k * 700)],
  ['600 spread integer keys', () => keyed(600, k => k * 12)],
  ['one property', i => ({ id: i })],
  ['19 properties', () => keyed(19, k => `a${k}`)],
  ['50 properties', () => keyed(50, k => `b${k}`)],
  ['200 properties', () => keyed(200, k => `c${k}`)],
  ['short arrays', i => [[i], []]],
  ['floats', i => [i + 0.5, 0.25]],
  ['repeated strings', i => `größe${i % 3_000}`],
];

describe('decoded data', () => {
  let results;

  // In a process of its own, because each collection would otherwise mark what earlier tests have loaded.
  beforeAll(() => {
    const args = ['--expose-gc', join(import.meta.dirname, 'measure-decoded-rows.mjs')];
    const input = JSON.stringify(ROWS.map(([, row]) => jsonOf(row)));
    results = JSON.parse(execFileSync(process.execPath, args, { input, encoding: 'utf8' }));
  });

  const cases = ROWS.map(([title], index) => [title, index]);

  it.each(cases)('takes at most 3 times the memory of JSON.parse: rows with %s', (_, index) => {
    const { isEqual, ratio } = results[index];
    expect(isEqual).toBe(true);
    expect(ratio).toBeGreaterThan(0);
    expect(ratio).toBeLessThanOrEqual(3);
  });
});
