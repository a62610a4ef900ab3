import { encode } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MessagePackReader } from '../../../../lib/engine/wire/message-pack-reader.js';
import { MessagePackWriter } from '../../../../lib/engine/wire/message-pack-writer.js';
import {
  readUnicastAck,
  readUnicastData,
  writeUnicastAck,
  writeUnicastData,
} from '../../../../lib/engine/wire/unicast-frames.js';

const ascending = (length: number) =>
  fc
    .array(fc.integer({ min: 0, max: 2 ** 52 }), { minLength: length, maxLength: length })
    .map(list => list.sort((a, b) => a - b));
const data = fc
  .tuple(fc.maxSafeNat(), ascending(2), fc.uint8Array({ minLength: 1, maxLength: 300, size: 'max' }))
  .map(([number, [base, offset], bytes]) => ({ number, base, offset, bytes }));
const acks = fc
  .tuple(
    fc.maxSafeNat(),
    fc.nat(32).chain(ranges => ascending(1 + 2 * ranges)),
  )
  .map(([number, [offset, ...ranges]]) => ({ number, offset, ranges }));

describe.each([
  ['data', data, writeUnicastData, readUnicastData],
  ['ack', acks, writeUnicastAck, readUnicastAck],
])('a unicast %s frame', (_name, frames, write, read) => {
  const reader = new MessagePackReader();
  const parse = (bytes: Uint8Array) => (reader.reset(bytes.subarray(2)), read(reader));
  const serialize = frame => {
    const writer = new MessagePackWriter(1_200);
    write(writer, frame);
    return writer.take();
  };

  it('is read as written, and refused when truncated', async () => {
    const property = fc.property(frames, fc.nat(), (frame, cut) => {
      const bytes = serialize(frame);
      expect(parse(bytes)).toMatchObject(frame);
      expect(parse(bytes.subarray(0, cut % bytes.length))).toBeUndefined();
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it('with arbitrary elements is refused or valid', async () => {
    const element = fc.oneof(fc.maxSafeNat(), fc.uint8Array(), fc.array(fc.maxSafeNat()), fc.jsonValue());
    const property = fc.property(fc.tuple(fc.maxSafeNat(), fc.maxSafeNat(), element, element), elements => {
      const frame = parse(encode([0, ...elements]));
      expect(frame === undefined).toBe(reader.failed);
      expect(frame && parse(serialize(frame))).toEqual(frame);
    });
    await fc.assert(property, { seed: 1, numRuns: 1_000 });
  });
});
