import { Catch } from '@nestjs/common';
import { APP_FILTER, APP_INTERCEPTOR, NestFactory } from '@nestjs/core';
import { MessagePattern, NestMicroservice } from '@nestjs/microservices';
import {
  concatWith,
  finalize,
  firstValueFrom,
  from,
  ignoreElements,
  lastValueFrom,
  NEVER,
  range,
  retry,
  startWith,
  Subject,
  switchMap,
  tap,
  throwError,
} from 'rxjs';
import { describe, expect, it } from 'vitest';
import { gwyh, GwyhBusyError, GwyhClientProxy, GwyhModule, GwyhServer } from '../../../../../lib/index.js';
import { handler, moduleOf, startCluster } from '../../applications.js';
import { MemoryLogger } from '../../memory-logger.js';

/** Application 1 serves 'work' behind `wrap`, inside a transaction whose steps are recorded. */
async function start(run, { wrap = values => values, asHook = false, ...options } = {}) {
  const steps = [];
  const logger = new MemoryLogger();
  const transaction = values =>
    wrap(values).pipe(
      tap({ complete: () => steps.push('commit'), error: () => steps.push('rollback') }),
      finalize(() => steps.push('release')),
    );
  @Catch()
  class Filter {
    catch(error) {
      steps.push('filter');
      return throwError(() => error);
    }
  }
  const providers = [
    { provide: APP_INTERCEPTOR, useValue: { intercept: (_, next) => transaction(next.handle()) } },
    { provide: APP_FILTER, useClass: Filter },
  ];
  const cluster = await startCluster(2, async index => {
    const imports = [GwyhModule.forRoot({ requests: true, logger, ...options })];
    const served = { controllers: [handler(MessagePattern('work'), run)], providers: asHook ? [] : providers };
    const module = moduleOf({ imports, ...(index === 1 && served) });
    const app = await NestFactory.createMicroservice(module, { ...gwyh, logger: false });
    if (asHook) app.registerPreRequestHook((_, next) => transaction(next()));
    await app.listen();
    return app;
  });
  const client = cluster.apps[0].get(GwyhClientProxy);
  const cancel = async (data?) => {
    const subscription = client.send('work', data).subscribe({ error: () => undefined });
    await cluster.network.run(data === undefined ? 100 : 1_000);
    subscription.unsubscribe();
    await cluster.network.run(100);
  };
  return { cluster, client, steps, cancel, server: cluster.apps[1].get(GwyhServer) };
}

describe('a cancelled request', () => {
  it.each([
    ['a promise', work => work, 60_000],
    ['an Observable of one value', from, 5_000],
  ])('commits after %s, and aborts its signal at once', async (_, convert, ms) => {
    const work = Promise.withResolvers();
    let signal;
    const { cluster, steps, cancel } = await start((__, context) => {
      signal = context.getSignal();
      return convert(work.promise);
    });
    await cancel();
    expect(signal.aborted).toBe(true);
    await cluster.network.run(ms);
    expect(steps).toEqual([]);
    work.resolve('done');
    await cluster.network.run(10);
    expect(steps).toEqual(['commit', 'release']);
  });

  it.runIf('registerPreRequestHook' in NestMicroservice.prototype)('lets a pre-request hook finish', async () => {
    const work = Promise.withResolvers();
    const { cluster, steps, cancel } = await start(() => work.promise, { asHook: true });
    await cancel();
    expect(steps).toEqual([]);
    work.resolve('done');
    await cluster.network.run(10);
    expect(steps).toEqual(['commit', 'release']);
  });

  it('lets a commit finish that follows the reply', async () => {
    const commit = Promise.withResolvers();
    const wrap = values => values.pipe(concatWith(from(commit.promise).pipe(ignoreElements())));
    const { cluster, client, steps } = await start(() => 'done', { wrap });
    await firstValueFrom(client.send('work'));
    await cluster.network.run(60_000);
    commit.resolve();
    await cluster.network.run(10);
    expect(steps).toEqual(['commit', 'release']);
  });

  it.each([
    ['with one value', NEVER.pipe(startWith(1)), 0],
    ['with several values', NEVER.pipe(startWith(1, 2)), 0],
    ['without a value', NEVER, 10_000],
  ])('ends a stream %s, rolls back, and calls no filter', async (_, stream, ms) => {
    let isEnded = false;
    const { cluster, steps, cancel } = await start(() => stream.pipe(finalize(() => (isEnded = true))));
    await cancel();
    await cluster.network.run(ms);
    expect([isEnded, steps]).toEqual([true, ['rollback', 'release']]);
  });

  it('ends an endless synchronous stream that the handler returns afterwards', async () => {
    const work = Promise.withResolvers();
    const { cluster, steps, cancel } = await start(() => work.promise);
    await cancel();
    work.resolve(range(Infinity));
    await cluster.network.run(10);
    expect(steps).toEqual(['rollback', 'release']);
  });

  it('is not run again by an interceptor that retries', async () => {
    let runs = 0;
    const { steps, cancel } = await start(() => (runs++, NEVER.pipe(startWith(1))), { wrap: retry() });
    await cancel();
    expect([runs, steps]).toEqual([1, ['release']]);
  });

  it("ends an interceptor's own stream", async () => {
    const feed = new Subject();
    const { cancel } = await start(() => 'topic', { wrap: switchMap(() => feed.pipe(startWith(0))) });
    await cancel();
    feed.next(1);
    expect(feed.observed).toBe(false);
  });

  it('holds the drain until its interceptors have ended', async () => {
    const [work, commit] = [Promise.withResolvers(), Promise.withResolvers()];
    const wrap = switchMap(() => commit.promise);
    const { cluster, steps, cancel, server } = await start(() => work.promise, { wrap });
    await cancel();
    void server.drain().then(() => steps.push('drained'));
    for (const { resolve } of [work, commit]) {
      await cluster.network.run(2_000);
      expect(steps).toEqual([]);
      resolve();
    }
    await cluster.network.run(10);
    expect(steps).toEqual(['commit', 'release', 'drained']);
  });

  it('counts against the memory limit until its handler has ended', async () => {
    const work = Promise.withResolvers();
    let runs = 0;
    const { cluster, client, cancel } = await start(() => (runs++, work.promise), { maxSendQueueBytes: 65_536 });
    // The smallest limit is 4 MiB, and a request counts with its encoded and its decoded data.
    for (let i = 0; i < 6; i++) await cancel(new Uint8Array(600_000));
    expect(runs).toBe(4);
    await expect(cluster.network.until(lastValueFrom(client.send('work')))).rejects.toThrow(GwyhBusyError);
    work.resolve('done');
    await cluster.network.run(5_000);
    expect(await cluster.network.until(lastValueFrom(client.send('work')))).toBe('done');
  });
});

it('a request whose caller is cut off commits', async () => {
  const work = Promise.withResolvers();
  const { cluster, client, steps } = await start(() => work.promise);
  client.send('work').subscribe({ error: () => undefined });
  await cluster.network.run(100);
  cluster.partition([cluster.apps[0]]);
  await cluster.network.run(60_000);
  work.resolve('done');
  await cluster.network.run(10);
  expect(steps).toEqual(['commit', 'release']);
});

it('a stream that shutdown ends rolls back', async () => {
  const { cluster, client, steps } = await start(() => NEVER.pipe(startWith(1)), { gracePeriodMs: 20 });
  client.send('work').subscribe({ error: () => undefined });
  await cluster.settle();
  await cluster.stop(cluster.apps[1]);
  expect(steps).toEqual(['rollback', 'release']);
});
