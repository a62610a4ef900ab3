import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom, retry } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { gwyh, GwyhClientProxy, GwyhModule, GwyhServer } from '../../../../lib/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { handler, moduleOf } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

/** A hybrid application whose microservice has started, but whose lifecycle hooks have not. */
async function startMicroservice(hooks: object, queue?: string) {
  const logger = new MemoryLogger();
  const runs = [];
  const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], deliverToSelf: true, logger, queue })];
  const controllers = [handler(EventPattern('job'), data => runs.push(data))];
  const providers = [{ provide: 'database', useValue: hooks }];
  const app = await NestFactory.create(moduleOf({ imports, controllers, providers }), { logger: false });
  onTestFinished(() => app.close());
  app.connectMicroservice(gwyh);
  await app.startAllMicroservices();
  return { app, runs, logger, server: app.get(GwyhServer) };
}

function useFakeTimeouts() {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
}

describe('startAllMicroservices() before init()', () => {
  it.each([
    ['onModuleInit', undefined],
    ['onApplicationBootstrap', 'g'],
  ])('holds events until %s has ended, with the queue %s', async (hook, queue) => {
    const connect = () => new Promise(resolve => setTimeout(resolve, 50)).then(() => runs.push('connected'));
    const { app, runs } = await startMicroservice({ [hook]: connect }, queue);
    await lastValueFrom(app.get(GwyhClientProxy).emit('job', 1));
    await app.init();
    await expect.poll(() => runs).toEqual(['connected', 1]);
  });

  it('starts the handlers at once if the application has no hooks', async () => {
    expect((await startMicroservice({})).server.isListening).toBe(true);
  });

  it('starts the handlers with a warning if init() is never called', async () => {
    useFakeTimeouts();
    const { server, logger } = await startMicroservice({ onModuleInit() {} });
    await vi.advanceTimersByTimeAsync(5_000);
    expect(server.isListening).toBe(true);
    expect(logger.of('warn')).toContainEqual(
      expect.stringContaining('Call app.init() before app.startAllMicroservices()'),
    );
  });

  it('waits for a hook however long it takes', async () => {
    useFakeTimeouts();
    let wasListening;
    const onModuleInit = () => vi.advanceTimersByTimeAsync(6_000).then(() => (wasListening = server.isListening));
    const { app, server } = await startMicroservice({ onModuleInit });
    await app.init();
    expect([wasListening, server.isListening]).toEqual([false, true]);
  });

  it('does not start a server that was closed meanwhile', async () => {
    const { app, server } = await startMicroservice({ onModuleInit() {} });
    await server.close();
    await app.init();
    expect(server.isListening).toBe(false);
  });
});

/** Hybrid applications on one network. Each answers its pattern with its host number. */
function createServices() {
  const network = new VirtualNetwork();
  let hosts = 0;
  async function add(pattern: string, hooks: object) {
    const host = ++hosts;
    const options = { network, keys: [`hex:${'5e0c91d7'.repeat(8)}`], logger: new MemoryLogger(), requests: true };
    const imports = [GwyhModule.forRoot({ ...options, bind: `10.0.0.${host}:6969`, peers: ['10.0.0.1:6969'] })];
    const events = [];
    const controllers = [
      handler(MessagePattern(pattern), () => host),
      handler(EventPattern('news'), data => events.push(data)),
    ];
    const providers = [{ provide: 'hooks', useValue: hooks }];
    const app = await NestFactory.create(moduleOf({ imports, controllers, providers }), { logger: false });
    onTestFinished(() => network.until(app.close()));
    app.connectMicroservice(gwyh);
    await app.startAllMicroservices();
    const client = app.get(GwyhClientProxy);
    return { app, client, events, ask: name => lastValueFrom(client.send(name, {}).pipe(retry(3))) };
  }
  return { network, add };
}

describe.each(['onModuleInit', 'onApplicationBootstrap'])('requests during %s', hook => {
  it('are answered by the same instance', async () => {
    const { network, add } = createServices();
    let reply;
    const users = await add('users', { [hook]: async () => (reply = await users.ask('users')) });
    await network.until(users.app.init());
    expect(reply).toBe(1);
  });

  it('are answered by another starting service, while an earlier event waits', async () => {
    const { network, add } = createServices();
    const seen = [];
    const asking = (own, pattern) => ({
      async [hook]() {
        await lastValueFrom(services[own].client.emit('news', own));
        seen[own] = [await services[own].ask(pattern), services[own].events.length];
      },
    });
    const services = [await add('users', asking(0, 'orders')), await add('orders', asking(1, 'users'))];
    await network.run(3_000);
    await network.until(Promise.all(services.map(({ app }) => app.init())));
    await network.run(3_000);
    expect(seen).toEqual([
      [2, 0],
      [1, 0],
    ]);
    expect(services.map(({ events }) => events)).toEqual([
      [1, 0],
      [0, 1],
    ]);
  });

  it('go to an initialised replica if there is one', async () => {
    const { network, add } = createServices();
    const caller = await add('web', {});
    await add('users', {});
    const starting = await add('users', { [hook]() {} });
    async function answeringHosts() {
      await network.run(3_000);
      return new Set(await network.until(Promise.all(Array.from({ length: 20 }, () => caller.ask('users')))));
    }
    expect(await answeringHosts()).toEqual(new Set([2]));
    await starting.app.init();
    expect(await answeringHosts()).toEqual(new Set([2, 3]));
  });
});
