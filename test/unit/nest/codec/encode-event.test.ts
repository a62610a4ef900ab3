import { expect, it } from 'vitest';
import { decodeEvent, encodeEvent, GwyhEncodeError, GwyhMessageTooLargeError } from '../../../../lib/index.js';

it('returns bytes that a later call does not overwrite', () => {
  const data = { at: new Date(5), id: 1n };
  const payload = encodeEvent('first', data, { trace: 'a' });
  encodeEvent('second', 'x'.repeat(100));
  expect(decodeEvent(payload)).toEqual({ pattern: 'first', data, metadata: { trace: 'a' } });
});

it('refuses a value that loses a part unless payloads is lenient', () => {
  const data = { id: 1, save() {} };
  expect(() => encodeEvent('a', data)).toThrow(GwyhEncodeError);
  expect(decodeEvent(encodeEvent('a', data, undefined, { payloads: 'lenient' })).data).toEqual({ id: 1 });
});

it('stops at maxBytes, and needs a string as the pattern', () => {
  expect(() => encodeEvent('a', 'x'.repeat(100), undefined, { maxBytes: 100 })).toThrow(GwyhMessageTooLargeError);
  expect(() => encodeEvent({ cmd: 'a' }, 1)).toThrow(/"pattern"/);
});

const replace = instance => (instance instanceof URLSearchParams ? instance.toString() : undefined);

it('sends what replace returns for an instance', () => {
  const payload = encodeEvent('a', [new URLSearchParams('q=1'), new Set([1])], undefined, { replace });
  expect(decodeEvent(payload).data).toEqual(['q=1', new Set([1])]);
});
