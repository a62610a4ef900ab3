import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { StreamableFile } from '@nestjs/common';
import { expect, it } from 'vitest';
import { startPair } from '../../support/nodes/cache-cluster.js';

const stream = () => Readable.from(['wh', 'ole']);

it.each([
  ['a stream', stream, text],
  ['a web stream', () => Readable.toWeb(stream()), text],
  ['a StreamableFile', () => new StreamableFile(Buffer.from('whole')), file => text(file.getStream())],
  ['a Response', () => new Response('whole'), response => response.text()],
  ['an async generator', () => stream()[Symbol.asyncIterator](), text],
  ['an iterator', () => ['wh', 'ole'].values(), parts => [...parts].join('')],
  ['a wrapped stream', () => ({ files: [{ type: 'text', body: stream() }] }), ({ files }) => text(files[0].body)],
])('%s reaches every caller whole, with a warning', async (_name, loader, consume) => {
  const { a, warnings } = await startPair({ copy: structuredClone });
  const read = () => a.wrap('k', loader).then(consume);
  const results = [...(await Promise.all([read(), read(), read()])), await a.transaction(read), await read()];
  expect([results, a.stats().loads]).toEqual([Array(5).fill('whole'), 5]);
  expect(warnings).toEqual([expect.stringMatching(/"k" is not cached.*only once/)]);
});

it('values that only resemble a stream are cached', async () => {
  const { a } = await startPair();
  const client = new (class {
    socket = stream();
  })();
  const values = [client, { next: '/page/2', pipe: 'steel' }, new Map(), Buffer.alloc(1), [[]]];
  for (const [i, value] of values.entries()) await a.wrap(`${i}`, () => value);
  expect(a.stats().entries).toBe(values.length);
});

it.each([
  ['the cache', { copy: structuredClone }, {}],
  ['the call', {}, { copy: structuredClone }],
])('"copy" of %s gives each reader its own value', async (_name, cacheOptions, options) => {
  const { a } = await startPair(cacheOptions);
  const append = async () => (await a.wrap('k', () => [], options)).push('x');
  const lengths = [...(await Promise.all([append(), append()])), await append(), await a.transaction(append)];
  expect([lengths, a.stats().loads]).toEqual([[1, 1, 1, 1], 1]);
});

it('"copy" applies to an entry that was loaded without it, and its error rejects the read', async () => {
  const { a } = await startPair();
  await a.wrap('k', () => ({ method() {} }));
  await expect(a.wrap('k', () => 1, { copy: structuredClone })).rejects.toThrow('could not be cloned');
  await expect(a.wrap('other', () => 1, { copy: true })).rejects.toThrow(/"copy".*use a function/);
});

it('a key that was built from an object draws a warning', async () => {
  const { a, warnings } = await startPair();
  await a.wrap(`list:${{ page: 1 }}`, () => 1);
  expect(warnings).toEqual([expect.stringContaining('JSON.stringify()')]);
});

it('with "copy", a later change of the loaded object does not reach the readers', async () => {
  const { a } = await startPair({ copy: structuredClone });
  const entity = { price: 1 };
  await a.wrap('k', () => entity);
  entity.price = -1;
  expect(await a.wrap('k', () => 'unused')).toEqual({ price: 1 });
});
