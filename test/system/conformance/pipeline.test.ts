// Interceptors, async context and errors, as applications with transactions, nestjs-cls and validation rely on them.
import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { Catch, ConflictException, Controller, Inject, UseFilters, UseInterceptors } from '@nestjs/common';
import { APP_GUARD, NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { ClsGuard, ClsModule, ClsService } from 'nestjs-cls';
import { concatMap, finalize, firstValueFrom, from, map, tap, throwError } from 'rxjs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { NAMES, useTransport } from './deployments.js';
import { QUIET } from './transports.js';

const PATIENT = { timeout: 10_000, interval: 5 };
const storage = new AsyncLocalStorage<string>();

/** The steps of each transaction, by its id. */
let steps: Record<string, string[]>;
let finishWork: () => void;
let work: Promise<void>;

const transaction = {
  intercept(context, next) {
    const own = (steps[context.switchToRpc().getData().id] = ['begin']);
    return next.handle().pipe(
      concatMap(value => pause(1, value)),
      tap({ complete: () => own.push('commit'), error: () => own.push('rollback') }),
      finalize(() => own.push('release')),
    );
  },
};

async function pay({ id, fails }) {
  await work;
  steps[id].push('worked');
  if (fails) throw new RpcException('declined');
  return 'paid';
}

const tenantOf = context => context.switchToRpc().getData().tenant;
const clsGuard = new ClsGuard({ setup: (cls, context) => cls.set('tenant', tenantOf(context)) });

// Global, so that it comes first: Nest 11.1 awaits between guards, after which enterWith() no longer reaches the handler.
const tenantGuard = {
  canActivate(context) {
    if (tenantOf(context) === undefined) return true;
    storage.enterWith(tenantOf(context));
    return clsGuard.canActivate(context);
  },
};

const ERRORS = {
  'an HttpException with a cause': () => new ConflictException('exists', { cause: new Error('secret') }),
  'an Error with a method': () => ({
    status: 400,
    error: Object.assign(new Error('secret'), { issues: ['name'], addIssue() {} }),
  }),
  'an Error with a circular cause': () => {
    const error = Object.assign(new Error('secret', { cause: {} }), { code: 'E' });
    error.cause.error = error;
    return error;
  },
  'an AggregateError': () => new AggregateError([new Error('secret')], 'secret'),
  'a stack that the application added': () => ({ stack: 'trace', cause: { code: 1 } }),
  'an Error with toJSON()': () => Object.assign(new Error('secret'), { toJSON: () => ({ code: 3 }) }),
  'values that JSON drops': () => ({
    where: { [Symbol.for('gt')]: 1 },
    query: new URLSearchParams('a=1'),
    list: [() => {}, Symbol('s'), new Date(NaN)],
    pending: Promise.resolve(),
  }),
};

@Catch()
class PassingFilter {
  catch(error) {
    return throwError(() => error);
  }
}

@Controller()
class Handlers {
  readonly seen = [];

  constructor(@Inject(ClsService) private readonly cls: ClsService) {}

  @MessagePattern('pay.promise')
  @UseInterceptors(transaction)
  payWithPromise(data) {
    return pay(data);
  }

  @MessagePattern('pay.observable')
  @UseInterceptors(transaction)
  payWithObservable(data) {
    return from(pay(data));
  }

  @MessagePattern('private.request')
  async privateRequest() {
    await pause(1);
    return this.tenants();
  }

  @EventPattern('private.event')
  privateEvent() {
    this.seen.push(this.tenants());
  }

  @MessagePattern('public.request')
  tenants() {
    return [storage.getStore() ?? null, this.cls.get('tenant') ?? null];
  }

  @EventPattern('public.event')
  publicEvent() {
    this.seen.push(this.tenants());
  }

  @MessagePattern('error.wrapped')
  wrapped(name) {
    throw new RpcException({ error: ERRORS[name]() });
  }

  @MessagePattern('error.filtered')
  @UseFilters(PassingFilter)
  filtered(name) {
    throw ERRORS[name]();
  }

  @MessagePattern('error.returned')
  returned(name) {
    return { error: ERRORS[name]() };
  }
}

describe.each(NAMES)('%s', name => {
  const deploy = useTransport(name);
  let app;
  let client;
  const ask = (pattern, data = {}) => firstValueFrom(client.send(pattern, data));

  beforeAll(async () => {
    const { imports, options, connect } = deploy();
    const module = {
      module: class Server {},
      imports: [...imports, ClsModule.forRoot({ global: true })],
      controllers: [Handlers],
      providers: [{ provide: APP_GUARD, useValue: tenantGuard }],
    };
    app = await NestFactory.createMicroservice(module, { ...options, ...QUIET });
    await app.listen();
    client = await connect(app);
    await ask('public.request');
  });
  afterAll(async () => {
    await client?.close();
    await app?.close();
    storage.disable();
  });

  it.each(['pay.promise', 'pay.observable'])(
    'finishes a transaction after the caller has given up: %s',
    async pattern => {
      steps = {};
      work = new Promise(resolve => (finishWork = resolve));
      const ids = Array.from({ length: 20 }, (_, id) => id);
      const calls = ids.map(id => client.send(pattern, { id, fails: id % 2 }).subscribe());
      await expect.poll(() => Object.keys(steps), PATIENT).toHaveLength(20);
      // As timeout() does.
      for (const call of calls) call.unsubscribe();
      // Follows the cancellations.
      await ask('public.request');
      finishWork();
      await expect
        .poll(() => Object.values(steps), PATIENT)
        .toEqual(ids.map(id => ['begin', 'worked', id % 2 ? 'rollback' : 'commit', 'release']));
    },
  );

  it("keeps one message's tenant from later requests and events", async () => {
    const { seen } = app.get(Handlers);
    for (const tenant of ['a', 'b', 'c']) {
      const replies = await Promise.all([ask('private.request', { tenant }), ask('public.request')]);
      expect([...replies, await ask('public.request')]).toEqual([
        [tenant, tenant],
        [null, null],
        [null, null],
      ]);
      client.emit('private.event', { tenant });
      client.emit('public.event', {});
      await expect.poll(() => seen, PATIENT).toHaveLength(2);
      expect(seen.splice(0).toSorted()).toEqual([
        [null, null],
        [tenant, tenant],
      ]);
    }
  });

  it("keeps one reply's tenant from later replies", async () => {
    const cls = app.get(ClsService);
    const swap = tenant => {
      const found = [storage.getStore(), cls.get('tenant')];
      storage.enterWith(tenant);
      cls.enterWith({ tenant });
      return found;
    };
    const reply = tenant => firstValueFrom(client.send('public.request', {}).pipe(map(() => swap(tenant))));
    const found = [...(await Promise.all([reply('a'), reply('b')])), await reply('c')];
    expect(found.flat().filter(Boolean)).toEqual([]);
  });

  it.each(Object.keys(ERRORS))('sends %s as JSON does', async kind => {
    const expected = JSON.parse(JSON.stringify(ERRORS[kind]()));
    expect(JSON.stringify(expected)).not.toContain('secret');
    await expect(ask('error.wrapped', kind)).rejects.toStrictEqual({ error: expected });
    await expect(ask('error.filtered', kind)).rejects.toStrictEqual(expected);
  });

  // A reply that is no failure is refused if it would lose data.
  const RETURNED = Object.keys(ERRORS).filter(kind => kind !== 'values that JSON drops');
  it.each(RETURNED)('returns %s as JSON does', async kind => {
    expect(await ask('error.returned', kind)).toStrictEqual(JSON.parse(JSON.stringify({ error: ERRORS[kind]() })));
  });
});
