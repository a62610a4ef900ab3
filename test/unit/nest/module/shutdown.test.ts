import { setTimeout as delay } from 'node:timers/promises';
import { type BeforeApplicationShutdown, Controller, Get, Injectable } from '@nestjs/common';
import { EventPattern, Payload } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { GwyhClientProxy } from '../../../../lib/nest/client/gwyh.client.js';
import { GwyhModule } from '../../../../lib/nest/module/gwyh.module.js';
import type { GwyhModuleOptions } from '../../../../lib/nest/options/gwyh.module-options.js';
import { GwyhServer } from '../../../../lib/nest/server/gwyh.server.js';
import { GwyhNode } from '../../../../lib/runtime/gwyh-node.js';
import { Peer } from '../peer.js';
import { MemoryLogger } from '../memory-logger.js';

/** An application that emits when it is asked to change something, at once or when `finish` is called. */
async function startApplication(options: GwyhModuleOptions, beforeApplicationShutdown = async () => {}) {
  const { peer, node } = await Peer.start({ deliverToSelf: false });
  const handled: unknown[] = [];
  const requests: { finish?: () => void } = {};
  @Controller()
  class CacheController {
    constructor(private readonly client: GwyhClientProxy) {}

    @Get('change')
    async change() {
      await lastValueFrom(this.client.emit('changed', 'here'));
      return 'changed';
    }

    @Get('change-slowly')
    async changeSlowly() {
      await new Promise<void>(resolve => (requests.finish = resolve));
      return this.change();
    }

    @EventPattern('changed')
    drop(@Payload() data: unknown) {
      handled.push(data);
    }
  }
  @Injectable()
  class OtherHook implements BeforeApplicationShutdown {
    beforeApplicationShutdown = beforeApplicationShutdown;
  }
  const moduleRef = await Test.createTestingModule({
    imports: [GwyhModule.forRoot({ logger: new MemoryLogger(), ...options })],
    controllers: [CacheController],
    providers: [OtherHook],
  })
    .overrideProvider(GwyhNode)
    .useValue(node)
    .compile();
  const app = moduleRef.createNestApplication({ logger: false });
  await app.listen(0, '127.0.0.1');
  peer.pass();
  const url = await app.getUrl();
  const get = (path: string) =>
    fetch(`${url}/${path}`, { headers: { connection: 'close' } }).then(response => response.text());
  return { app, peer, node, handled, requests, get };
}

/** Closes an application while it has a request, which emits and ends when `finish` is called. */
async function closeDuringRequest(options: GwyhModuleOptions = {}) {
  const { app, peer, node, handled, requests, get } = await startApplication(options);
  const answer = get('change-slowly');
  await vi.waitFor(() => expect(requests.finish).toBeDefined());
  const closed = peer.until(app.close());
  // From here on Nest waits for the request.
  await vi.waitFor(() => expect(app.getHttpServer().listening).toBe(false));
  return { peer, node, server: app.get(GwyhServer), handled, answer, closed, finish: requests.finish! };
}

describe('an application that closes while a request runs', () => {
  it('lets it emit before the node leaves', async () => {
    const { peer, node, answer, closed, finish } = await closeDuringRequest();
    finish();
    expect(await answer).toBe('changed');
    await closed;
    expect(peer.received()).toMatchObject([{ pattern: 'changed', data: 'here' }]);
    expect(node.isClosed).toBe(true);
  });

  it('handles events until it has ended, as it may read what they change', async () => {
    const { peer, server, handled, answer, closed, finish } = await closeDuringRequest();
    peer.deliver('changed', 'elsewhere');
    await vi.waitFor(() => expect(handled).toEqual(['elsewhere']));
    finish();
    await Promise.all([answer, closed]);
    expect(server.isListening).toBe(false);
  });

  it('stops handling events after the grace period, and still lets the request emit', async () => {
    const { peer, node, server, answer, closed, finish } = await closeDuringRequest({ gracePeriodMs: 5 });
    await vi.waitFor(() => expect(server.isListening).toBe(false));
    finish();
    await Promise.all([answer, closed]);
    expect(peer.received()).toMatchObject([{ pattern: 'changed', data: 'here' }]);
    expect(node.isClosed).toBe(true);
  });
});

describe('an application that serves on after the signal, until load balancers have heard of it', () => {
  it('takes part for as long, though that is longer than the grace period', async () => {
    const order: string[] = [];
    let stopServing!: () => void;
    const isServing = new Promise<void>(resolve => (stopServing = resolve));
    const { app, peer, node, handled, get } = await startApplication({ gracePeriodMs: 5 }, () => {
      order.push('serves on');
      return isServing;
    });
    const closed = peer.until(app.close());
    await vi.waitFor(() => expect(order).toEqual(['serves on']));
    await delay(200);

    peer.deliver('changed', 'elsewhere');
    await vi.waitFor(() => expect(handled).toEqual(['elsewhere']));
    expect(await get('change')).toBe('changed');
    expect(peer.received()).toMatchObject([{ pattern: 'changed', data: 'here' }]);
    stopServing();
    await closed;
    expect(node.isClosed).toBe(true);
  });
});
