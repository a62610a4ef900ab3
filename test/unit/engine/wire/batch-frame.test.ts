import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { splitBatch } from '../../../../lib/engine/wire/batch-frame.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { segmentOf } from '../../../../lib/engine/wire/segment-frame.js';
import { decode } from '@msgpack/msgpack';
import { pack } from '../../../support/engine/insider.js';

const ORIGIN = new Uint8Array(16).fill(7);
const BOOT = 2 ** 41;
const payloads = (count: number, bytes: number) =>
  Array.from({ length: count }, (_, i) => new Uint8Array(bytes).fill(i));
const batch = (hops: number, sequence: number, ...rest: unknown[]) =>
  Uint8Array.from(pack([Frame.batch, hops, ORIGIN, BOOT, sequence, ...rest]));

describe('a batch', () => {
  it.each([
    [1, 2, 0],
    [120, 90, 10],
    [65_535, 3, 300],
    [2 ** 32 - 2, 256, 2],
  ])('splits into its segments: from %i, %i of %i bytes', (first, count, bytes) => {
    const list = payloads(count, bytes);
    expect(splitBatch(batch(2, first, list)).map(frame => decode(frame))).toEqual(
      list.map((payload, i) => [Frame.segment, 2, ORIGIN, BOOT, first + i, 0, 1, payload]),
    );
  });

  it('gives each segment its zones, and skips later additions', () => {
    const frames = splitBatch(batch(1, 5, payloads(2, 1), ['a', 'b'], 'addition'));
    expect(frames.map(frame => (decode(frame) as unknown[]).slice(8))).toEqual([[['a', 'b']], [['a', 'b']]]);
  });

  it('splits off a range', () => {
    expect(splitBatch(batch(1, 5, payloads(9, 1)), 7, 8).map(frame => segmentOf(frame)!.sequence)).toEqual([7, 8]);
  });

  it.each([
    ['no payload', 1, 1, []],
    ['one payload', 1, 1, payloads(1, 1)],
    ['sequence 0', 1, 0, payloads(2, 1)],
    ['an unsafe sequence', 1, Number.MAX_SAFE_INTEGER, payloads(2, 1)],
    ['too many hops', 128, 1, payloads(2, 1)],
    ['too many payloads', 1, 1, payloads(257, 1)],
    ['a payload that is not binary', 1, 1, ['a', 'b']],
  ])('is malformed with %s', (_name, hops, sequence, list) => {
    expect(segmentOf(batch(hops, sequence, list))).toBeUndefined();
  });

  it('is malformed, or splits into valid segments, whichever byte is changed', async () => {
    const valid = batch(1, 200, payloads(20, 5), ['a']);
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: valid.length - 1 }), fc.nat(255), (at, byte) => {
        const frame = valid.with(at, byte);
        const span = segmentOf(frame)?.span;
        if (span === undefined) return;
        expect(splitBatch(frame).map(part => segmentOf(part)?.span)).toEqual(Array(span).fill(1));
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });
});
