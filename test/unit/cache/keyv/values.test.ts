import { syncBuiltinESMExports } from 'node:module';
import { setImmediate } from 'node:timers/promises';
import v8, { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Exclude, Expose, instanceToPlain, Transform } from 'class-transformer';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { createStoreCluster, readAll } from '../../../support/nodes/store-cluster.js';

class Account {
  name = 'a';
  @Exclude() hash = 'secret';
}

class Document {
  #fields = { hash: 'secret' };
  toJSON() {
    return this.#fields;
  }
}

function cycle() {
  const root = { children: [] };
  root.children.push({ root });
  return root;
}

async function start(options = {}) {
  const cluster = createStoreCluster();
  const replicas = await cluster.startReplicas(2, options);
  const set = (value, ttl = undefined) => replicas[0].call(() => replicas[0].store.set('k', value, ttl));
  return { cluster, replicas, set, read: () => readAll(replicas, 'k') };
}

it('each read gives a copy of what was stored', async () => {
  const { cluster, set, read } = await start({ store: { classes: [Account] } });
  const primitives = [null, 0, false, '', ':text', '{"value":1}', '\ud800', 5n, Infinity];
  const objects = [new Date(1), Buffer.of(1), new Map([[1, new Set([2])]]), cycle(), { value: 5, expires: 1 }];
  for (const value of [...primitives, ...objects, [new Account()]]) {
    await set(value);
    expect([await read(), await read()].flat()).toStrictEqual(Array(4).fill(value));
  }
  for (const [account] of await read()) account.name = 'changed by a reader';
  expect(instanceToPlain(await read())).toEqual([[{ name: 'a' }], [{ name: 'a' }]]);
  await set(Object.freeze(Object.assign(Object.create(null), { id: 1 })));
  expect(await read()).toEqual([{ id: 1 }, { id: 1 }]);
  expect(cluster.warnings).toEqual([]);
});

it('a replica misses a class that it does not know, and state with it draws a warning at once', async () => {
  const { cluster, replicas, set, read } = await start();
  await replicas[0].call(cache => cache.wrap('k', () => new Account()));
  expect([await read(), cluster.warnings]).toStrictEqual([[new Account(), undefined], []]);
  await set({ account: new Account() });
  expect(cluster.warnings).toEqual([expect.stringMatching(/"Account".*"classes"/)]);
  await replicas[1].call(cache => cache.wrap('other', () => new Account()));
  expect(await read()).toStrictEqual(Array(2).fill({ account: new Account() }));
});

/** The second replica runs on Bun, whose serialization begins with another byte. */
async function startOnTwoRuntimes() {
  const { cluster, replicas, read } = await start();
  const { serialize, deserialize } = v8;
  const isBun = () => cluster.current() === replicas[1];
  Object.defineProperty(process.versions, 'bun', { configurable: true, get: () => (isBun() ? '1.5.0' : undefined) });
  v8.serialize = value => (isBun() ? Buffer.concat([Buffer.of(14), serialize(value)]) : serialize(value));
  v8.deserialize = body => deserialize(body.subarray(1));
  syncBuiltinESMExports();
  onTestFinished(() => {
    delete process.versions.bun;
    Object.assign(v8, { serialize, deserialize });
    syncBuiltinESMExports();
  });
  async function takeTurns(request) {
    for (const replica of [...replicas, ...replicas, ...replicas]) {
      await replica.call(request);
      await cluster.network.run(50);
    }
  }
  return { cluster, replicas, read, takeTurns };
}

it.each([10, 100_000])('Bun and Node.js each load a value of %i bytes once, until it is deleted', async size => {
  const { cluster, replicas, read, takeTurns } = await startOnTwoRuntimes();
  let loads = 0;
  await takeTurns(cache => cache.wrap('k', () => [loads++, 'x'.repeat(size)]));
  expect([loads, cluster.warnings]).toEqual([2, []]);
  await replicas[1].call(cache => cache.del('k'));
  expect(await read()).toEqual([undefined, undefined]);
});

it('a load on another runtime does not hide the deletion before it from a replica that was cut off', async () => {
  const { cluster, replicas, read } = await startOnTwoRuntimes();
  await replicas[1].call(cache => cache.set('k', 'old'));
  cluster.isolate(replicas[1].node);
  await cluster.pass(60_000);
  // It takes its invalidation with it, so only the rows tell of the deletion.
  const script = await cluster.startReplica();
  await script.call(cache => cache.del('k').then(() => script.node.close()));
  await replicas[0].call(cache => cache.wrap('k', () => 'new'));
  await cluster.pass(600_000);
  cluster.network.heal();
  await cluster.until(() => cluster.isWhole);
  await cluster.pass(2_000);
  expect(await read()).toEqual([undefined, undefined]);
});

it('Bun and Node.js keep state that is equal, and miss what the other has changed', async () => {
  const { cluster, replicas, read, takeTurns } = await startOnTwoRuntimes();
  let loads = 0;
  await takeTurns(async cache => (await cache.get('k')) ?? (loads++, cache.set('k', { v: 1 })));
  expect(loads).toBe(2);
  await replicas[1].call(cache => cache.set('k', { v: 2 }));
  expect(await read()).toEqual([undefined, { v: 2 }]);
  expect(cluster.warnings).toEqual(Array(2).fill(expect.stringMatching(/GWYH_KEYV_VALUE_NOT_SHARED/)));
});

const classNamed = (name: string) =>
  ({
    [name]: class {
      hash = 'secret';
    },
  })[name];

it.each(['Set', 'User'])('an entity named %s is not taken for a namesake that hides nothing', async name => {
  const [Entity, Dto] = [classNamed(name), classNamed(name)];
  Exclude()(Entity.prototype, 'hash');
  const { replicas, set, read } = await start();
  await replicas[0].call(cache => cache.set('other', new Dto()));
  await set(new Entity());
  await replicas[0].call(cache => cache.set('other', new Dto()));
  expect(instanceToPlain(await read())).toEqual([{}, undefined]);
});

it.each([
  ['@Exclude()', type => Exclude()(type.prototype, 'hash')],
  ['@Exclude() on the class', type => Exclude()(type)],
  ['@Expose()', type => Expose({ groups: ['admin'] })(type.prototype, 'hash')],
  ['@Transform()', type => Transform(() => '***')(type.prototype, 'hash')],
  ['@Exclude() in a base class', type => Exclude()(Object.getPrototypeOf(type.prototype), 'hash')],
])('a replica that knows only a namesake without %s misses the value', async (_name, hide) => {
  const [Entity, Dto] = [0, 1].map(() => class User extends classNamed('Base') {});
  hide(Entity);
  const { replicas, set, read } = await start();
  await replicas[1].call(cache => cache.set('other', new Dto()));
  await set(new Entity());
  expect(await read()).toStrictEqual([new Entity(), undefined]);
  await replicas[1].call(cache => cache.set('other', new Entity()));
  expect(await read()).toStrictEqual([new Entity(), new Entity()]);
});

it('a class that each call declares anew is not kept', async () => {
  const { set } = await start();
  const store = type => Promise.resolve(set(new type())).then(() => new WeakRef(type));
  const types = await Array.fromAsync(Array(50), () => store(classNamed('Dto')));
  await setImmediate();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  expect(types.filter(type => type.deref()).length).toBeLessThan(10);
});

it('two stores may each list a class of one name', async () => {
  const Dto = class Account {
    name = 'a';
  };
  const { replicas, set, read } = await start({ store: { classes: [Account] } });
  for (const { node } of replicas) void new GwyhKeyvStore(node, { classes: [Dto] });
  for (const value of [new Account(), new Dto()]) {
    await set(value);
    expect(await read()).toStrictEqual([value, value]);
  }
});

it('state with a listed class outlasts a change of its code', async () => {
  const { cluster, set } = await start({ store: { classes: [Account] } });
  await set(new Account());
  const Next = class Account {
    greet = () => 'new';
  };
  const next = await cluster.startReplica({ store: { classes: [Next] } });
  expect(await next.call(cache => cache.get('k'))).toBeInstanceOf(Next);
});

it.each([
  ['private fields', [new Document()], undefined, 'uncopyable'],
  ['a function', { run() {} }, undefined, 'uncopyable'],
  ['more than maxBytes', 'x'.repeat(50_000), undefined, 'size'],
  ['NaN as its TTL', 1, Number.NaN, 'invalid-ttl'],
  ['a word as its TTL', 1, 'soon', 'invalid-ttl'],
])('a value with %s is not stored, and removes the old one everywhere', async (_name, value, ttl, reason) => {
  const { cluster, set, read } = await start({ store: { maxBytes: 20_000 } });
  await set('old');
  expect([await set(value, ttl), await read()]).toEqual([false, [undefined, undefined]]);
  expect(cluster.warnings).toEqual([expect.stringContaining(`reason: ${reason}`)]);
});

it.each([
  ['is too large to send', 'x'.repeat(20_000), /"maxMessageBytes"/],
  ['has a hidden property', Object.defineProperty(new Account(), 'salt', { value: 1 }), /not enumerable/],
])('state that %s stays on its replica, with a warning', async (_name, value, warning) => {
  const { cluster, set, read } = await start({ maxMessageBytes: 10_000 });
  await set('old');
  await set(value);
  expect(await read()).toStrictEqual([value, undefined]);
  expect(cluster.warnings).toEqual([expect.stringMatching(warning)]);
});

it('state travels after any number of values that could not', async () => {
  const { set, read } = await start({ store: { classes: [Account] } });
  for (let i = 0; i < 10; i++) await set(Object.defineProperty(new Account(), 'salt', { value: 1 }));
  await set(new Set([new Account()]));
  expect(await read()).toStrictEqual(Array(2).fill(new Set([new Account()])));
});

it.each([
  [200, undefined],
  ['0.2s', undefined],
  [0, 1],
  ['', 1],
  [Infinity, 1],
])('a value with the TTL %j is %j after 200 ms', async (ttl, expected) => {
  const { cluster, set, read } = await start();
  await set(1, ttl);
  await cluster.network.run(195);
  expect(await read()).toEqual([1, 1]);
  await cluster.network.run(6);
  expect(await read()).toEqual([expected, expected]);
});
