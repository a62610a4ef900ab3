import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import { decodeEvent, writeEvent } from '../../../lib/nest/codec/event-codec.js';
import { list } from '../../unit/nest/codec/generated-data.js';
const keyed = (length, key) => Object.fromEntries(list(length, i => [key(i), i]));

describe('decoded data', () => {
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc');

  function heapUsed() {
    gc();
    return process.memoryUsage().heapUsed;
  }

  /** What dropping the result frees, which leaves out compiled code and caches. */
  function retainedBy(decode) {
    const held = list(2, decode);
    heapUsed();
    const before = heapUsed();
    held.fill(undefined);
    return before - heapUsed();
  }

  it.each([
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
  ])('takes at most 3 times the memory of JSON.parse: rows with %s', (_, row) => {
    const json = JSON.stringify(list(Math.ceil(300_000 / JSON.stringify(row(999)).length), row));
    const payload = writeEvent('p', JSON.parse(json)).slice();
    expect(JSON.stringify(decodeEvent(payload).data) === json).toBe(true);
    const ratio = retainedBy(() => decodeEvent(payload)) / retainedBy(() => JSON.parse(json));
    expect(ratio).toBeGreaterThan(0);
    expect(ratio).toBeLessThanOrEqual(3);
  });
});
