import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decode, encode } from '../../../lib/cache/bus/invalidation-codec.js';
import { digestOf, idOf } from '../../../lib/cache/base/invalidation.js';

/** Includes lone surrogates, and code units whose bytes look like the markers. */
const unit = fc.oneof(fc.nat(0xffff), fc.constantFrom(0, 0xfd, 0xfe, 0xff, 0xd800, 0xfeff, 0xfffe, 0xffff));
const name = fc.array(unit, { maxLength: 300, size: 'max' }).map(units => String.fromCharCode(...units));
const message = fc.record({
  topic: fc.constantFrom('cache', 'keyv'),
  invalidation: fc.record({
    kind: fc.constantFrom('key', 'tag', 'all'),
    id: name.map(text => idOf('', text)),
    isFollowed: fc.constantFrom(true, undefined),
    digest: fc.option(name.map(digestOf), { nil: undefined }),
  }),
});

it.each([
  ['cache', { kind: 'key', id: '/k' }, '0000 2f6b ff ff'],
  ['keyv', { kind: 'key', id: '/k', source: ['s', 1, 0] }, '0100 2f6b ff ff 10 7320312030 ff'],
  ['cache', { kind: 'key', id: '/k', isFollowed: true }, '0000 2f6b ff ff 01'],
  ['cache', { kind: 'key', id: '/k', isFollowed: true, isParting: true }, '0000 2f6b ff ff 09'],
  ['cache', { kind: 'all', id: '' }, '0002 ff ff'],
  ['keyv', { kind: 'tag', id: 'éÿ€', digest: 'd' }, '0101 e9 fe00ff fe20ac ff 64 ff'],
])('writes the documented bytes for %s %j', (topic, invalidation, hex) => {
  expect(Buffer.from(encode(topic, invalidation)).toString('hex')).toBe(hex.replaceAll(' ', ''));
});

it('reads what it wrote, whatever follows', async () => {
  await fc.assert(
    fc.property(message, fc.uint8Array(), (sent, trailing) => {
      // The first further byte holds the flags, which mean nothing without these two.
      if (!sent.invalidation.isFollowed) trailing[0] &= ~0x11;
      expect(decode(Buffer.concat([encode(sent.topic, sent.invalidation), trailing]))).toEqual(sent);
    }),
  );
});

it('reads the longest id', () => {
  const id = idOf('', '€'.repeat(255));
  expect(decode(encode('cache', { kind: 'key', id })).invalidation.id).toHaveLength(256);
});

it('refuses every truncated message', () => {
  const bytes = encode('keyv', { kind: 'key', id: '/\uffffk', digest: '\uffff' });
  for (let length = 0; length < bytes.length; length++) expect(decode(bytes.subarray(0, length))).toBeUndefined();
});

it.each([
  ['an unknown topic', [2, 0, 0xff, 0xff]],
  ['an unknown kind', [0, 3, 0xff, 0xff]],
  ['an id of 257 characters', [0, 0, ...Buffer.alloc(257, 'k'), 0xff, 0xff]],
  ['an id that would overflow the stack', [0, 0, ...Buffer.alloc(500_000, 'k'), 0xff, 0xff]],
  ['JSON', Buffer.from('["cache","key","/k",null]')],
])('refuses %s', (_, bytes) => {
  expect(decode(Uint8Array.from(bytes))).toBeUndefined();
});
