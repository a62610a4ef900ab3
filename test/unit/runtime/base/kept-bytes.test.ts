import { expect, it } from 'vitest';
import { copyKept } from '../../../../lib/runtime/base/kept-bytes.js';

it('a handler that transfers its payload to a worker cannot take other kept messages along', () => {
  const [first, second] = ['first', 'second'].map(text => copyKept(Buffer.from(text)));
  expect(() => structuredClone(first, { transfer: [first.buffer] })).toThrow('transfer');
  expect(second.toString()).toBe('second');
});
