import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { gwyh, GwyhClientProxy, GwyhModule, GwyhServer } from '../../../../lib/index.js';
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
    expect(logger.of('warn')).toContainEqual(expect.stringContaining('Call app.init() before it'));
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
