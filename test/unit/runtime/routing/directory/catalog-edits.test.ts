import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { applyEdits, findEdits } from '../../../../../lib/runtime/routing/directory/catalog-edits.js';

it('restores any text from its edits', async () => {
  const piece = fc.oneof(
    fc.constantFrom('order.created', 'order.created.v2', '', '0]'),
    fc.string({ unit: 'grapheme' }),
  );
  const list = fc.array(piece).map(pieces => pieces.join());
  await fc.assert(
    fc.property(list, list, (base, text) => void expect(applyEdits(base, findEdits(base, text), Infinity)).toBe(text)),
  );
});

it.each([
  [null],
  [[7]],
  [[[{}, 1]]],
  [
    [
      [0, 6],
      [0, 6],
    ],
  ],
])('refuses the edits %j', edits => {
  expect(applyEdits('abcdef', edits, 10)).toBeUndefined();
});
