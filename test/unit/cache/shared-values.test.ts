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
  const { a } = await startPair({ copy: false });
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
  await a.wrap('k', () => ({ kind: Symbol('row') }));
  await expect(a.wrap('k', () => 1, { copy: structuredClone })).rejects.toThrow('could not be cloned');
  await expect(a.wrap('other', () => 1, { copy: 1 })).rejects.toThrow(/"copy".*use true, false, or a function/);
});

it('with "copy", a later change of the loaded object does not reach the readers', async () => {
  const { a } = await startPair({ copy: structuredClone });
  const entity = { price: 1 };
  await a.wrap('k', () => entity);
  entity.price = -1;
  expect(await a.wrap('k', () => 'unused')).toEqual({ price: 1 });
});

const cloneFields = value => Object.assign(Object.create(Object.getPrototypeOf(value)), value);

class Author {
  id = 'secret';
  toJSON() {
    return this.isReference ? this.id : { id: this.id };
  }
}

class Money {
  #cents = 1;
  toJSON() {
    return this.#cents;
  }
}

it.each([
  ['hidden state', Object.defineProperty(new Author(), 'isReference', { value: true }), [/"book:0".*at ".part"/]],
  ['a #private field', new Money(), [/toJSON\(\) of the copy throws/]],
  ['nothing', new Author(), []],
])('a "copy" that loses %s is reported accordingly, once', async (_name, part, expected) => {
  const { a, warnings } = await startPair({ copy: book => book && { part: cloneFields(book.part) } });
  for (let id = 0; id < 10; id++) await a.wrap(`book:missing-${id}`, () => null);
  for (let id = 0; id < 10; id++) await a.wrap(`book:${id}`, () => ({ part }));
  expect(warnings).toEqual(expected.map(pattern => expect.stringMatching(pattern)));
  expect(warnings.join()).not.toContain('secret');
});

it('only the first loads of a prefix are compared with their copies', async () => {
  const { a } = await startPair({ copy: cloneFields });
  const compared = new Set();
  for (const key of ['a:1', 'a:2', 'a:3', 'a:4', 'b:1'])
    await a.wrap(key, () => ({ toJSON: () => void compared.add(key) }));
  expect([...compared]).toEqual(['a:1', 'a:2', 'a:3', 'b:1']);
});

it.each([
  ['an object', 1, (cache, key) => cache.wrap(key, () => ({}), { tags: shop => [`shop:${shop}`] })],
  ['a long list', 1, (cache, key) => cache.wrap(key, () => Array(99).fill({}), { tags: shop => [`shop:${shop}`] })],
  ['undefined', 1, (cache, key) => cache.wrap(key, () => 1, { tags: ['shop:undefined'] })],
  ['undefined, in an invalidation', 1, cache => cache.namespace('n').invalidateTag('shop:undefined')],
  ['other text', 0, (cache, key) => cache.wrap(key, () => 1, { tags: ['undefinedFields:7', 'object'] })],
])('a tag that was built from %s draws %i warnings', async (_name, count, use) => {
  const { a, warnings } = await startPair();
  for (const key of ['one', 'two']) await use(a, key);
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/tag "shop:.*@GwyhCached.*@GwyhInvalidates/)));
});
