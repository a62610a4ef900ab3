import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Test } from '@nestjs/testing';
import * as fc from 'fast-check';
import { Keyv } from 'keyv';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { useQuickJson } from '../../../lib/cache/keyv/quick-json.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

async function start(wrap) {
  const useFactory = node => ({ stores: [wrap(new GwyhKeyvStore(node, { invalidateOnSet: false }))] });
  const imports = [
    GwyhModule.forRoot({ network: new VirtualNetwork() }),
    CacheModule.registerAsync({ inject: [GwyhNode], useFactory }),
  ];
  const app = await (await Test.createTestingModule({ imports }).compile()).init();
  onTestFinished(() => app.close());
  return app.get(CACHE_MANAGER);
}

const text = fc.constantFrom('', ':', '::', ':base64:YQ==', ':)', 'a:b', '":', '__proto__', ',"expires":1}');
const leaves = [text, fc.double(), fc.boolean(), fc.constant(null), fc.string().map(Buffer.from), fc.date()];
const values = await fc.sample(fc.anything({ key: text, values: leaves, maxDepth: 3 }), 300);
const roundTrip = store =>
  Promise.all(values.map((value, i) => store.set(`${i}`, [value]).then(() => store.get(`${i}`))));

it.each([
  ['the store', store => store],
  ['a Keyv around the store', store => new Keyv(store)],
])("%s returns what Keyv's deserializer does, without a reviver", async (_name, wrap) => {
  const cache = await start(wrap);
  const expected = await roundTrip(new Keyv());
  const parse = vi.spyOn(JSON, 'parse');
  onTestFinished(() => parse.mockRestore());
  expect(await roundTrip(cache)).toStrictEqual(expected);
  expect(parse.mock.calls.filter(args => args.length > 1)).toEqual([]);
});

it("the store writes the text that Keyv's serializer does, since instances compare its digest", async () => {
  const [keyv, own] = [new Keyv(), new Keyv()];
  useQuickJson(keyv);
  const unusual = [
    [':colon', Buffer.of(1), new Date(NaN), Object.assign(new Date(0), { toJSON: () => ':)' }), () => 1, Symbol('a')],
    [Object.assign([1], { named: 2 }), Object.assign(Array(2), { 0: 1, named: 2 }), JSON.rawJSON('1'), new URL('a:b')],
  ].flat();
  const shapes = {
    withBoxedValues: true,
    withDate: true,
    withMap: true,
    withNullPrototype: true,
    withSparseArray: true,
  };
  const values = await fc.sample(fc.anything({ ...shapes, withUnicodeString: true }), {
    seed: 1,
    numRuns: 1_000,
  });
  for (const value of [...values, ...unusual.flatMap(part => [part, [part], { part }])])
    expect(keyv.serialize({ value })).toBe(own.serialize({ value }));
});

it("an application's own deserializer stays in use", async () => {
  const cache = await start(store => new Keyv({ store, serialize: JSON.stringify, deserialize: JSON.parse }));
  await cache.set('k', ':)');
  expect([await cache.get('k'), await cache.get('k')]).toEqual([':)', ':)']);
});
