import { AsyncLocalStorage } from 'node:async_hooks';
import { setImmediate as turn } from 'node:timers/promises';
import { Controller, Get, Module, UseInterceptors } from '@nestjs/common';
import { ExternalContextCreator, NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { catchError, concatMap, concatWith, defer, ignoreElements, lastValueFrom, of, timeout, toArray } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { gate } from '../../support/nodes/cache-cluster.js';

const outside = AsyncLocalStorage.snapshot();

/** The first of two applications runs `handle` for a call of that kind, within `intercept` if there is one. */
async function start(kind, { handle, intercept, commitLagMs = '16s' }) {
  @Controller()
  @UseInterceptors(...(intercept ? [{ intercept: (_, next) => next.handle().pipe(intercept(shop)) }] : []))
  class Shop {
    @Get()
    route() {
      return handle(shop);
    }
    @MessagePattern('request')
    request() {
      return handle(shop);
    }
    @EventPattern('event')
    event() {
      return handle(shop);
    }
  }
  const warnings = [];
  const options = { commitLagMs, logger: { warn: line => warnings.push(line) } };
  const cluster = await createTestCluster(2, index => {
    const imports = [GwyhModule.forRoot({ requests: true }), GwyhCacheModule.forRoot(options)];
    @Module({ imports, controllers: index === 0 ? [Shop] : [] })
    class AppModule {}
    return NestFactory.create(AppModule, { logger: false, forceCloseConnections: true });
  });
  onTestFinished(() => cluster.close());
  // No recheck comes, however slow the machine is.
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => vi.useRealTimers());
  const [app, other] = cluster.apps;
  await app.listen(0, '127.0.0.1');
  const [node, client] = [app.get(GwyhNode), other.get(GwyhClientProxy)];
  let row = 'old';
  const shop = {
    cluster,
    warnings,
    cache: app.get(GwyhCache),
    call: {
      route: async () => (await fetch(await app.getUrl())).text(),
      request: () => lastValueFrom(client.send('request', 0).pipe(toArray())).catch(error => error),
      event: () => lastValueFrom(client.emit('event', 0)).then(() => cluster.settle()),
    }[kind],
    invalidate: settings => shop.cache.invalidate('row', settings).then(() => 'done'),
    async readAll() {
      await cluster.network.run(20);
      return Promise.all(cluster.apps.map(each => each.get(GwyhCache).wrap('row', () => row)));
    },
    async commit() {
      await turn();
      expect(await outside(shop.readAll)).toEqual(['old', 'old']);
      row = 'new';
    },
    countSent: async () => (await new GwyhInspector(node).status(node.id)).caches[0].invalidationsSent,
  };
  return shop;
}

const invalidate = shop => shop.invalidate();
const byHand = shop => shop.invalidate().then(shop.commit);
const warm = shop => byHand(shop).then(() => shop.cache.wrap('row', () => 'unused'));
const passOn = () => replies => replies;

describe.each(['route', 'request', 'event'])('the handler of a %s', kind => {
  it.each([
    ['commits itself', { handle: byHand }],
    ['does not await its invalidation', { handle: shop => (void shop.invalidate(), shop.commit()) }],
    ['fails after its commit', { handle: shop => byHand(shop).then(() => Promise.reject(new RpcException('late'))) }],
    ['commits in its Observable', { handle: shop => defer(() => byHand(shop)) }],
    ['has an interceptor that commits', { handle: invalidate, intercept: shop => concatMap(shop.commit) }],
    [
      'has an interceptor that commits after the value',
      { handle: invalidate, intercept: shop => concatWith(defer(shop.commit).pipe(ignoreElements())) },
    ],
  ])('leaves no old value if it %s', async (_name, form) => {
    const shop = await start(kind, form);
    await shop.call();
    expect(await shop.readAll()).toEqual(['new', 'new']);
  });

  it.each([
    ['awaits it', { handle: invalidate }],
    ['has an interceptor', { handle: invalidate, intercept: passOn }],
    ['does not await it', { handle: shop => void shop.invalidate() }],
    ['confirms it', { handle: shop => shop.invalidate({ confirm: true }) }],
  ])('sends a final invalidation once if it %s', async (_name, form) => {
    const shop = await start(kind, form);
    await shop.call();
    expect(await shop.countSent()).toBe(1);
  });
});

it('without commitLagMs, a handler repeats nothing and can warm the cache', async () => {
  const shop = await start('route', { handle: warm, commitLagMs: 0 });
  expect([await shop.call(), await shop.countSent()]).toEqual(['old', 1]);
});

it('a handler stores what it loads, except for what it has invalidated', async () => {
  const { call, cache } = await start('route', {
    async handle(shop) {
      await shop.invalidate();
      for (const key of ['row', 'other']) await cache.wrap(key, () => 'uncommitted');
      return outside(() => [cache.has('row'), cache.has('other')]);
    },
  });
  expect(await call()).toBe('[false,true]');
});

it.each([
  ['its key', 'row', {}],
  ['a computed tag', 'list', { tags: () => ['rows'] }],
])('other readers do not share the load of a handler that invalidates %s meanwhile', async (_name, key, options) => {
  const { call, cache } = await start('route', {
    async handle() {
      // The query follows the write, as a loader's second one does, or its first after a fetch with `distribute`.
      const query = gate();
      const own = cache.wrap(key, () => query.promise, options);
      const other = outside(() => cache.wrap(key, () => 'committed', options));
      await turn();
      await cache.invalidate('row');
      await cache.invalidateTag('rows');
      query.open('uncommitted');
      return Promise.all([own, other]);
    },
  });
  expect(await call()).toBe('["uncommitted","committed"]');
});

it('replies that wait for a repeat keep their order', async () => {
  const { call } = await start('request', { handle: shop => byHand(shop).then(() => of(1, 2, 3)) });
  expect(await call()).toEqual([1, 2, 3]);
});

it('a method that outlasts its timeout repeats its invalidations at its own end', async () => {
  const replied = gate();
  let method;
  const shop = await start('route', {
    handle: () => (method = shop.invalidate().then(() => replied.promise.then(shop.commit))),
    intercept: () => replies =>
      replies.pipe(
        timeout(5),
        catchError(() => of('too slow')),
      ),
  });
  expect(await shop.call()).toBe('too slow');
  replied.open();
  await method.then(() => turn());
  expect(await shop.readAll()).toEqual(['new', 'new']);
});

it('a reply waits for the confirmation of its repeat, whose failure draws a warning', async () => {
  const { call, cluster, warnings } = await start('route', {
    async handle(shop) {
      await shop.invalidate({ confirm: true, timeoutMs: 100 });
      cluster.partition([cluster.apps[0]]);
      return turn('saved');
    },
  });
  expect(await call()).toBe('saved');
  expect(warnings).toEqual([expect.stringContaining('not all instances confirmed')]);
});

/** A route runs `outer`, which gets a function that starts `inner` as a handler, in the way of Nest's integrations. */
async function startNested(outer, inner) {
  const shop = await start('route', { handle: () => outer(shop, async () => void handler()) });
  const listener = { handle: () => inner(shop) };
  const handler = shop.cluster.apps[0].get(ExternalContextCreator).create(listener, listener.handle, 'handle');
  return shop;
}

describe('a handler that another one has started', () => {
  it('leaves no old value if it commits after the other has ended', async () => {
    const [invalidated, replied] = [gate(), gate()];
    let inner;
    const { call, readAll } = await startNested(
      (_shop, startInner) => startInner().then(() => invalidated.promise),
      shop =>
        (inner = shop
          .invalidate()
          .then(invalidated.open)
          .then(() => replied.promise.then(shop.commit))),
    );
    await call();
    replied.open();
    await inner.then(() => turn());
    expect(await readAll()).toEqual(['new', 'new']);
  });

  it('leaves no old value if the other commits for it', async () => {
    const invalidated = gate();
    const { call, readAll } = await startNested(
      (shop, startInner) => startInner().then(() => invalidated.promise.then(shop.commit)),
      shop => shop.invalidate().then(invalidated.open),
    );
    await call();
    expect(await readAll()).toEqual(['new', 'new']);
  });

  it('does not store what the other has invalidated', async () => {
    const loaded = gate();
    const { call, cache } = await startNested(
      (shop, startInner) =>
        shop
          .invalidate()
          .then(startInner)
          .then(() => loaded.promise),
      async () => {
        await cache.invalidate('other');
        await cache.wrap('row', () => 'uncommitted');
        loaded.open(outside(() => cache.has('row')));
      },
    );
    expect(await call()).toBe('false');
  });
});

it.each([
  ['before', 'loaded again'],
  ['after', 'kept'],
])('if a handler has begun %s a commit, what it loads 2 s later is %s', async (order, expected) => {
  const write = () => outside(() => cache.transaction(() => cache.invalidate('row')));
  const { call, cache } = await start('route', {
    async handle() {
      vi.advanceTimersByTime(10);
      if (order === 'before') await write();
      vi.advanceTimersByTime(2_000);
      // Under REPEATABLE READ, this is the row as it was at the handler's beginning.
      return cache.wrap('row', () => 'kept');
    },
  });
  if (order === 'after') await write();
  vi.advanceTimersByTime(10);
  await call();
  vi.advanceTimersByTime(2_000);
  expect(await cache.wrap('row', () => 'loaded again')).toBe(expected);
});

it.each([
  [14_000, ['first'], 2],
  [17_000, ['first'], 1],
  [17_000, [], 2],
])('%i ms after its invalidation, a stream that has sent %j loads %i times for two reads', async (ms, sent, loads) => {
  const loader = vi.fn<() => string>(() => 'row');
  const poll = async () => {
    await cache.invalidate('row');
    vi.advanceTimersByTime(ms);
    await cache.wrap('row', loader);
    return cache.wrap('row', loader);
  };
  const { call, cache } = await start('request', { handle: () => of(...sent).pipe(concatWith(defer(poll))) });
  await call();
  expect(loader).toHaveBeenCalledTimes(loads);
});

it('a handler that commits while its confirmation is on the way, and awaits a later one, repeats both', async () => {
  const { call, countSent } = await start('route', {
    async handle({ cache }) {
      const first = cache.invalidate('row', { confirm: true });
      await Promise.resolve();
      await new Promise(resolve => process.nextTick(resolve));
      await Promise.all([first, cache.invalidate('other', { confirm: true })]);
    },
  });
  await call();
  expect(await countSent()).toBe(4);
});

describe('a handler that has invalidated an entry', () => {
  const forms = {
    'by its key': (cache, loader) => cache.wrap('row', loader),
    'by a computed tag': (cache, loader) => cache.wrap('list', loader, { tags: () => ['rows'] }),
    'through an inner entry': (cache, loader) => cache.wrap('page', () => cache.wrap('row', () => 0).then(loader)),
  };

  it.each(Object.keys(forms))('%s shares only a running load', async form => {
    let loads = 0;
    const { call } = await start('route', {
      async handle({ cache }) {
        const change = () => Promise.all([cache.invalidate('row'), cache.invalidateTag('rows')]);
        const read = () => forms[form](cache, () => turn(++loads));
        await change();
        const values = [await read(), await read()];
        values.push(Math.min(...(await Promise.all(Array.from({ length: 20 }, read)))));
        return [...values, await outside(() => forms[form](cache, () => 'committed'))];
      },
    });
    expect(JSON.parse(await call())).toEqual([1, 2, 3, 'committed']);
    // Only the end of the first load shows a tag that is computed or inherited.
    expect(loads).toBe(form === 'by its key' ? 3 : 4);
  });

  it('does not join a load from before its next invalidation', async () => {
    const loaded = gate();
    const { call } = await start('route', {
      async handle({ cache }) {
        await cache.invalidate('row');
        const first = cache.wrap('row', () => loaded.promise);
        await cache.invalidate('row');
        const second = cache.wrap('row', () => 'new');
        loaded.open('old');
        return [await first, await second, await cache.wrap('row', () => 'new')];
      },
    });
    expect(await call()).toBe('["old","new","new"]');
  });

  it('gets a copy for each read, if it asks for one', async () => {
    const { call } = await start('route', {
      async handle({ cache }) {
        const take = async () => (await cache.wrap('row', () => [1, 2, 3], { copy: structuredClone })).pop();
        await cache.invalidate('row');
        return [...(await Promise.all([take(), take()])), await take()];
      },
    });
    expect(await call()).toBe('[3,3,3]');
  });
});

/** Whether the other instance rechecks a value that it loads 2 s from now. */
async function isRecheckedLate({ cluster, readAll }) {
  await cluster.network.run(20);
  vi.advanceTimersByTime(2_000);
  await readAll();
  vi.advanceTimersByTime(2_000);
  return !cluster.apps[1].get(GwyhCache).has('row');
}

it.each([
  ['succeeds', false, () => 'done'],
  ['fails', true, () => Promise.reject(new RpcException('timeout'))],
])('after a handler that %s, the later rechecks remain: %s', async (_name, remain, end) => {
  const shop = await start('route', { handle: () => shop.invalidate().then(turn).then(end) });
  await shop.call();
  expect(await isRecheckedLate(shop)).toBe(remain);
});

it.each([
  [999, 'before', false],
  [1_000, 'before', true],
  [999, 'after', false],
  [1_000, 'after', true],
])('if a handler takes %i ms and invalidates %s that, the later rechecks remain: %s', async (ms, order, remain) => {
  const shop = await start('route', {
    async handle({ cache }) {
      const timers = vi.spyOn(globalThis, 'setTimeout').mockReturnValue(0);
      const sending = cache.invalidate(order === 'before' ? 'row' : 'other');
      const due = timers.mock.calls.filter(([, delayMs]) => delayMs <= ms);
      timers.mockRestore();
      await sending;
      for (const [callback] of due) callback();
      if (order === 'after') await cache.invalidate('row');
      return outside(() => isRecheckedLate(shop));
    },
  });
  expect(await shop.call()).toBe(String(remain));
});
