// The behaviour that Nest documents for transports. `npm run test:system -- conformance` also runs it on NATS and on Nest 11.
import { NestFactory } from '@nestjs/core';
import { ClientsModule } from '@nestjs/microservices';
import { catchError, lastValueFrom, of, take, timeout, TimeoutError, toArray } from 'rxjs';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { CONTEXT_READER, Handlers, ScopedHandlers } from './application.js';
import { QUIET, TRANSPORTS } from './transports.js';

const names = process.env.CONFORMANCE_TRANSPORTS?.split(',') ?? ['GwyhModule', 'GwyhServer'];

/** All values, followed by `{ error }` if the stream fails. */
const outcome = replies =>
  lastValueFrom(
    replies.pipe(
      catchError(error => of({ error })),
      toArray(),
    ),
  );
const failure = message => ({ error: { status: 'error', message } });
const numbers = length => Array.from({ length }, (_, i) => i);
const PATIENT = { timeout: 10_000 };

describe.each(names)('%s', name => {
  const transport = TRANSPORTS[name];
  const closers = [];
  let client;
  let events;

  beforeAll(async () => {
    const providers = [{ provide: CONTEXT_READER, useValue: transport }];
    const module = { module: class Server {}, controllers: [Handlers, ScopedHandlers], providers };
    const server = await transport.start(module, close => closers.unshift(close));
    closers.unshift(() => server.app.close());
    const imports = [ClientsModule.register([{ name: 'CLIENT', ...server.client }])];
    const caller = await NestFactory.createApplicationContext({ module: class Caller {}, imports }, QUIET);
    closers.unshift(() => caller.close());
    client = caller.get('CLIENT');
    events = server.app.get(Handlers).events;
  });
  beforeEach(() => void events.splice(0));
  afterAll(async () => {
    for (const close of closers) await close();
  });

  it.each([
    ['an object pattern in any key order', { op: 'sum', service: 'math' }, [3, 4, 5], [12]],
    ['a property of the payload', 'echo', { value: { a: ['é'] } }, [{ a: ['é'] }]],
    ['a large payload', 'echo', { value: 'x'.repeat(500_000) }, ['x'.repeat(500_000)]],
    ['null', 'echo', { value: null }, [null]],
    ['no result', 'echo', {}, []],
    ['a promise', 'later', { ms: 5, value: 7 }, [7]],
    ['a stream, in order', 'stream', numbers(1_000), numbers(1_000)],
    ['falsy values', 'stream', [0, '', null, false], [0, '', null, false]],
    ['an empty stream', 'stream', [], []],
    ['a promise of a stream', 'ticks', 3, [0, 1, 2]],
    ['a stream that fails', 'broken', {}, [1, 2, failure('broke')]],
    ['an RpcException with a message', 'refuse', 'sold out', [failure('sold out')]],
    ['an RpcException with an object', 'refuse', { code: 9 }, [{ error: { code: 9 } }]],
    ['another error, without its details', 'crash', {}, [failure('Internal server error')]],
    ['no handler', 'unknown', {}, [{ error: expect.any(Error) }]],
    ['too many tokens for a wildcard', 'context.a.b', {}, [{ error: expect.any(Error) }]],
    ['a guard that allows', 'guarded', { isAdmin: true }, ['allowed']],
    ['a guard that refuses', 'guarded', { isAdmin: false }, [failure('Forbidden resource')]],
    ['a pipe that converts', 'piped', '41', [42]],
    ['a pipe that refuses', 'piped', 'x', [failure('not a number')]],
    ['an interceptor', 'wrapped', [1, 2], [{ value: 1 }, { value: 2 }]],
    ['no result behind an interceptor', 'nothing', {}, []],
    ['a filter that replaces the error', 'filtered', 'far', [{ error: { filtered: 'far' } }]],
    ['a filter that recovers', 'filtered', 'recover', ['fallback']],
  ])('send(): %s', async (_, pattern, data, expected) => {
    expect(await outcome(client.send(pattern, data))).toEqual(expected);
  });

  it('sends once per subscription, and not without one', async () => {
    client.send('count', {});
    const request = client.send('count', {});
    expect([await outcome(request), await outcome(request)]).toEqual([[1], [2]]);
  });

  it('matches concurrent replies to their requests', async () => {
    const replies = numbers(500).map(value => lastValueFrom(client.send('later', { ms: (value * 7) % 30, value })));
    expect(await Promise.all(replies)).toEqual(numbers(500));
  });

  it('keeps working after an unsubscription and a timeout', async () => {
    expect(await outcome(client.send('ticks', 20).pipe(take(2)))).toEqual([0, 1]);
    const slow = client.send('later', { ms: 50, value: 'stale' }).pipe(timeout(1));
    expect(await outcome(slow)).toEqual([{ error: expect.any(TimeoutError) }]);
    expect(await outcome(client.send('later', { ms: 100, value: 'fresh' }))).toEqual(['fresh']);
  });

  it('creates a request-scoped controller per request', async () => {
    for (const data of ['a', 'b']) expect(await outcome(client.send('scoped', data))).toEqual([[1, 'scoped', data]]);
  });

  it("gives wildcard handlers the concrete pattern and a record's headers", async () => {
    const record = await transport.record({}, 'tenant', 'acme');
    expect(await outcome(client.send('context.eu', record))).toEqual([['context.eu', 'acme']]);
    client.emit('audit.user.login', record);
    await expect.poll(() => events, PATIENT).toEqual([['audit.user.login', 'acme']]);
  });

  it('emits to all handlers of an event, without a subscription', async () => {
    client.emit('created', 7);
    await expect
      .poll(() => events.toSorted(), PATIENT)
      .toEqual([
        ['first', 7],
        ['second', 7],
      ]);
  });

  it('guards events', async () => {
    for (const isAdmin of [false, true]) await lastValueFrom(client.emit('restricted', { isAdmin }));
    await expect.poll(() => events, PATIENT).toEqual([{ isAdmin: true }]);
  });
});
