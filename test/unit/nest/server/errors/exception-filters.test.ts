import { inspect } from 'node:util';
import { Catch, Controller, Injectable, Scope, UseFilters, UseGuards, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { BaseRpcExceptionFilter, EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { EMPTY, lastValueFrom, of, throwError } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhServer } from '../../../../../lib/index.js';
import { moduleOf, startCluster } from '../../applications.js';
import { MemoryLogger } from '../../memory-logger.js';

const THROWN = new RpcException('declined');
const QUERY_ERROR = Object.assign(new Error('duplicate key'), { parameters: ['password-hash'] });
const base = new BaseRpcExceptionFilter();
const raise = error => {
  throw error;
};

const FAILING_FILTERS = {
  'returns throwError()': error => throwError(() => error.getError()),
  rethrows: raise,
  'throws another error': () => raise(new TypeError('The tracker is down.')),
  'returns nothing': () => undefined,
  'extends the base filter': (error, host) => base.catch(error, host),
  'is written for HTTP': (_, host) => host.switchToHttp().getResponse().status(500),
};
const RECOVERING_FILTERS = { 'returns a value': () => of('fallback'), 'returns EMPTY': () => EMPTY };

const sourcesOf = thrown => ({
  throws: { run: () => raise(thrown) },
  rejects: { run: () => Promise.reject(thrown) },
  stream: { run: () => throwError(() => thrown) },
  guard: { run: () => 'unreached', guards: [{ canActivate: () => raise(thrown) }] },
  scoped: { run: () => raise(thrown), scope: Scope.REQUEST },
});

/** Serves the event and the request `name` for each way to fail, with and without an interceptor. */
async function start(catchError, extras = {}, thrown = THROWN) {
  @Catch()
  @Injectable()
  class Filter {
    catch = catchError;
  }
  const cases = Object.entries(sourcesOf(thrown)).flatMap(([source, { run, guards = [], scope }]) =>
    [[], [{ intercept: (_, next) => next.handle() }]].map(interceptors => {
      const name = `${source}.${interceptors.length}`;
      @Controller({ scope })
      @UseFilters(Filter)
      @UseGuards(...guards)
      @UseInterceptors(...interceptors)
      class Handlers {
        @EventPattern(name, { queue: 'billing', ...extras })
        handle() {
          return run();
        }

        @EventPattern(`plain.${name}`)
        listen() {
          return run();
        }

        @MessagePattern(`ask.${name}`)
        answer() {
          return run();
        }
      }
      return { name, Handlers };
    }),
  );
  const logger = new MemoryLogger();
  const imports = [GwyhModule.forRoot({ service: 'billing', requests: true, logger })];
  const module = moduleOf({ imports, controllers: cases.map(({ Handlers }) => Handlers) });
  const cluster = await startCluster(1, () => NestFactory.createApplicationContext(module, { logger: false }));
  const client = cluster.apps[0].get(GwyhClientProxy).forService('billing', { confirm: true });
  const names = cases.map(({ name }) => name);
  const outcomesOf = send =>
    Promise.all(names.map(name => lastValueFrom(send(name), { defaultValue: 'empty' }).catch(() => 'failed')));
  const errorReplies = () =>
    Promise.all(names.map(name => lastValueFrom(client.send(`ask.${name}`, {})).catch(error => error)));
  return { client, names, logger, errorReplies, outcomesOf, server: cluster.apps[0].get(GwyhServer) };
}

describe.each([
  ['a filter', filter => filter],
  ['an async filter', filter => async (error, host) => filter(await error, host)],
])('%s', (_, wrap) => {
  it.each(Object.entries(FAILING_FILTERS))('that %s leaves events and requests failed', async (_name, filter) => {
    const { client, names, outcomesOf, server } = await start(wrap(filter));
    const failed = names.map(() => 'failed');
    expect(await outcomesOf(name => client.emit(name, {}))).toEqual(failed);
    expect(await outcomesOf(name => client.emit(`plain.${name}`, {}))).toEqual(failed);
    expect(await outcomesOf(name => client.send(`ask.${name}`, {}))).toEqual(failed);
    expect(server.metrics().handlerErrors).toBe(2 * names.length);
  });

  it.each(Object.entries(FAILING_FILTERS))('that %s does not hide the error from retryIf', async (_name, filter) => {
    const retryIf = vi.fn<(error) => boolean>(() => false);
    const { client, names } = await start(wrap(filter), { attempts: 3, retryIf });
    for (const name of names) {
      const error = { name: 'RpcException', message: 'declined' };
      await expect(lastValueFrom(client.emit(name, {}))).rejects.toMatchObject({ attempts: 1, error });
    }
    expect(retryIf.mock.calls.map(([error]) => error === THROWN)).toEqual(names.map(() => true));
  });

  it('that returns throwError() gives the caller that error', async () => {
    const notFound = { status: 404, message: 'No such user' };
    const { client, names } = await start(wrap(() => throwError(() => notFound)));
    for (const name of names) await expect(lastValueFrom(client.send(`ask.${name}`, {}))).rejects.toEqual(notFound);
  });

  it('that throws gives the caller its message', async () => {
    const { client, names } = await start(wrap(FAILING_FILTERS['throws another error']));
    for (const name of names) {
      const reply = lastValueFrom(client.send(`ask.${name}`, {}));
      await expect(reply).rejects.toMatchObject({ message: expect.stringContaining('The tracker is down.') });
    }
  });

  it('that rethrows an error logs it, and replies "Internal server error"', async () => {
    const { names, errorReplies, logger, server } = await start(wrap(raise), {}, QUERY_ERROR);
    expect(await errorReplies()).toEqual(names.map(() => ({ status: 'error', message: 'Internal server error' })));
    expect(logger.of('error')).toEqual(names.map(() => expect.stringContaining('duplicate key')));
    const { patterns } = server.unwrap().statistics();
    const handled = patterns.filter(({ kind, direction }) => kind === 'request' && direction === 'handled');
    expect(handled).toMatchObject(names.map(() => ({ errors: 1, lastError: { message: 'duplicate key' } })));
  });

  it('that rethrows an RpcException gives the caller its message', async () => {
    const { names, errorReplies } = await start(wrap(raise));
    expect(await errorReplies()).toMatchObject(names.map(() => ({ message: expect.stringContaining('declined') })));
  });

  it.each([
    ['an Error', QUERY_ERROR],
    ['an RpcException', new RpcException(QUERY_ERROR)],
    ['an object', { hash: 'password-hash' }],
  ])('that throws %s does not send its properties', async (_name, error) => {
    const { names, errorReplies } = await start(wrap(() => raise(error)));
    const replies = (await errorReplies()).map(reply => inspect(reply, { depth: null }));
    expect(replies).toEqual(names.map(() => expect.not.stringContaining('password-hash')));
  });

  it('that returns the error in throwError() sends its properties', async () => {
    const { names, errorReplies } = await start(
      wrap(error => throwError(() => error)),
      {},
      QUERY_ERROR,
    );
    expect(await errorReplies()).toMatchObject(names.map(() => ({ parameters: ['password-hash'] })));
  });

  it('that rethrows a long error logs its start and its stack frames', async () => {
    const { client, names, outcomesOf, errorReplies, logger } = await start(
      wrap(raise),
      {},
      new Error('x '.repeat(50_000)),
    );
    await errorReplies();
    expect(logger.of('error')).toEqual(names.map(() => expect.stringMatching(/more characters\)\n {4}at /)));
    await outcomesOf(name => client.emit(name, {}));
    expect(Math.max(...logger.lines.map(line => line.length))).toBeLessThan(4_200);
  });

  it.each([['text'], [[1, 2]], [{ id: 1 }]])('that returns the plain value %j replies with it', async value => {
    const { client, names, outcomesOf } = await start(wrap(() => value));
    expect(await outcomesOf(name => client.send(`ask.${name}`, {}))).toEqual(names.map(() => value));
  });

  it.each(Object.entries(RECOVERING_FILTERS))('that %s recovers from the error', async (_name, filter) => {
    const { client, names, outcomesOf } = await start(wrap(filter));
    const reply = await lastValueFrom(filter(), { defaultValue: 'empty' });
    expect(await outcomesOf(name => client.emit(name, {}))).toEqual(names.map(() => undefined));
    expect(await outcomesOf(name => client.send(`ask.${name}`, {}))).toEqual(names.map(() => reply));
  });
});
