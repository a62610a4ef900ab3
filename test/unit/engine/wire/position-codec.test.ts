import { encode } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { MessagePackReader } from '../../../../lib/engine/wire/message-pack-reader.js';
import { MessagePackWriter } from '../../../../lib/engine/wire/message-pack-writer.js';
import { positionElements, readPositionRecord } from '../../../../lib/engine/wire/position-codec.js';

const ID = new Uint8Array(16).fill(0xab);

function read(bytes: Uint8Array) {
  const reader = new MessagePackReader();
  reader.reset(bytes);
  return { record: readPositionRecord(reader), failed: reader.failed, isAtEnd: reader.isAtEnd };
}

const records = fc.integer({ min: 1, max: 2 ** 52 }).chain(highest =>
  fc.record({
    id: fc.constant('ab'.repeat(16)),
    boot: fc.maxSafeNat(),
    highest: fc.constant(highest),
    ageMs: fc.maxSafeNat(),
    settled: fc.nat(highest),
    expired: fc.nat(highest),
    baseline: fc.nat(highest),
    isExact: fc.boolean(),
    isTracked: fc.boolean(),
  }),
);

it('reads what was written, in at most 74 bytes, and refuses every truncation', async () => {
  await fc.assert(
    fc.property(records, fc.nat(), (record, cut) => {
      const writer = new MessagePackWriter(128);
      writer.value(positionElements(record));
      const bytes = writer.take();
      expect(bytes.length).toBeLessThanOrEqual(74);
      expect(read(bytes).record).toEqual(record);
      expect(read(bytes.subarray(0, cut % bytes.length))).toMatchObject({ record: undefined, failed: true });
    }),
    { seed: 1 },
  );
});

it('skips trailing elements', () => {
  expect(read(encode([ID, 1, 9, 0, 8, 7, 6, 3, { later: [1] }]))).toMatchObject({
    record: { highest: 9 },
    isAtEnd: true,
  });
});

it('ignores contradicting sequences, and reads on', () => {
  expect(read(encode([ID, 1, 9, 0, 10, 0, 0, 0]))).toEqual({ record: undefined, failed: false, isAtEnd: true });
});
