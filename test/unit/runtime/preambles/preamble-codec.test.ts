import { expect, it } from 'vitest';
import {
  addTrailer,
  decodePreamble,
  encodePreamble,
  readTrailer,
} from '../../../../lib/runtime/preambles/preamble-codec.js';

const PREAMBLE = {
  channelId: '\0größe',
  origin: 'ab'.repeat(16),
  previous: { number: 2 ** 48 - 1, ageMs: 7 },
  payloads: [Buffer.from('one'), Buffer.alloc(0), Buffer.alloc(300, 1)],
};

it.each([PREAMBLE, { ...PREAMBLE, origin: undefined, payloads: [] }])('preamble %# is read as written', preamble => {
  expect(decodePreamble(encodePreamble(preamble))).toEqual(preamble);
});

it('a truncated preamble is refused, unless it ends between two payloads', () => {
  const body = encodePreamble(PREAMBLE);
  const counts = Array.from(body, (_, length) => decodePreamble(body.subarray(0, length))?.payloads.length);
  expect(counts.filter(count => count !== undefined)).toEqual([0, 1, 2]);
});

it.each([
  ['a short origin', encodePreamble({ ...PREAMBLE, origin: 'abcd' })],
  ['a short stamp', Uint8Array.of(0, 0, 0, 0, 0, 1, 9)],
  ['a length beyond its end', Uint8Array.of(255, 255, 0)],
  ['only empty fields', new Uint8Array(100_000)],
])('a preamble with %s is refused', (_, body) => {
  expect(decodePreamble(body)).toBeUndefined();
});

it.each([
  [1.9, 1],
  [Infinity, 2 ** 32 - 1],
])('a trailer gives an age of %d ms as %i', (ageMs, expected) => {
  const message = addTrailer(Buffer.from('news'), { number: 5, ageMs });
  expect(readTrailer(message, 0, message.length)).toEqual({ number: 5, ageMs: expected, start: 4 });
});

it.each([
  [0, 0, 2],
  [127, 0, 2],
  [128, 255, 4],
  [16_383, 256, 5],
  [16_384, 0, 4],
  [2 ** 48 - 1, 2 ** 32 - 1, 12],
])('the trailer for number %i and an age of %i ms takes %i bytes', (number, ageMs, length) => {
  const message = addTrailer(Buffer.alloc(3, 0xff), { number, ageMs });
  expect(message).toHaveLength(3 + length);
  expect(readTrailer(message, 0, message.length)).toEqual({ number, ageMs, start: 3 });
});

it.each([
  ['is empty', []],
  ['is text', [...Buffer.from('größe €')]],
  ['is a bare invalidation', [0, 0, 97, 0xff, 0xff]],
  ['is too short for the age', [1, 0xfc]],
  ['has a number without a start', [0x81, 0x81, 0xf8]],
])('a message has no trailer if it %s', (_, bytes) => {
  expect(readTrailer(Uint8Array.of(1, 0xf8, ...bytes), 2, 2 + bytes.length)).toBeUndefined();
});
