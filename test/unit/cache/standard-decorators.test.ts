import { expect, it } from 'vitest';
import { GwyhCached, GwyhInvalidates } from '../../../lib/cache/index.js';

it.each([
  ['@GwyhCached()', GwyhCached({ key: () => 'price' })],
  ['@GwyhInvalidates()', GwyhInvalidates({ tags: ['prices'] })],
])('%s names the compiler option if it is applied as a standard decorator', (name, decorate) => {
  expect(() => decorate(() => 1, { kind: 'method', name: 'read' })).toThrow(`${name} needs "experimentalDecorators"`);
});
