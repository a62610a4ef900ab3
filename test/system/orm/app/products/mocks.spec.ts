import { createHook } from 'node:async_hooks';
import { Test } from '@nestjs/testing';
import { getRepositoryToken } from '@nestjs/typeorm';
import { GwyhNode } from 'nestjs-gwyh';
import { Product } from './product.entity';
import { ProductsService } from './products.service';

const TOKEN = getRepositoryToken(Product);
/** Like `createMock()`: it has every method, and none does anything. */
const automaticMock = () => new Proxy({}, { get: (_target, name) => (name === 'then' ? undefined : () => undefined) });

async function withProvider(repository: object) {
  const providers = [ProductsService, { provide: TOKEN, useValue: repository }];
  const module = await Test.createTestingModule({ providers }).compile();
  return (await module.init()).get(ProductsService);
}

async function withMocker(repository: object, other?: object) {
  const builder = Test.createTestingModule({ providers: [ProductsService] });
  const module = await builder.useMocker(token => (token === TOKEN ? repository : other)).compile();
  return (await module.init()).get(ProductsService);
}

async function countSockets(work: () => Promise<unknown>) {
  const types: string[] = [];
  const hook = createHook({ init: (_id, type) => void types.push(type) }).enable();
  await work().finally(() => hook.disable());
  return types.filter(type => /^(UDP|TCP)/.test(type)).length;
}

it.each([
  ['new', async (repository: object) => new ProductsService(repository as never)],
  ['createTestingModule()', withProvider],
  ['a useMocker() for one token', withMocker],
  ['a useMocker() for all tokens', (repository: object) => withMocker(repository, automaticMock())],
])('a service from %s runs its methods on each call, and opens no socket', async (_name, create) => {
  let reads = 0;
  const repository = { find: async () => [++reads], save: async (product: object) => product };
  const sockets = await countSockets(async () => {
    const service = await create(repository);
    expect([await service.findAll(), await service.findAll()]).toEqual([[1], [2]]);
    expect(await service.create('Tea')).toEqual({ name: 'Tea' });
  });
  expect(sockets).toBe(0);
});

it('countSockets() sees the socket of a node', async () => {
  const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [] });
  expect(await countSockets(() => node.start().then(() => node.close()))).toBeGreaterThan(0);
});
