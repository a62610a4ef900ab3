import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { KEY, pause, until } from '../../support/nodes/loopback-cluster.js';

/** No heartbeat falls into the test. */
const RARE = { intervalMs: 60_000, missed: 2 };
/** Heartbeats are frequent, but nobody is reported down. */
const PATIENT = { intervalMs: 200, missed: 100 };
const IMPATIENT = { intervalMs: 100, missed: 2 };

/** Well below the 20 s for which a silent member is waited for. */
const SOON_MS = 12_000;

describe.each([true, false])('with offload %s,', offload => {
  async function start(options, controllers = []) {
    let socket;
    const network = { ...udpNetwork, bind: async (...args) => (socket = await udpNetwork.bind(...args)) };
    const defaults = { bind: '127.0.0.1:0', keys: [KEY], peers: [], requests: true, closeTimeoutMs: 0 };
    @Module({ imports: [GwyhModule.forRoot({ ...defaults, offload, network, ...options })], controllers })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
    onTestFinished(() => app.close());
    // To its peers, a node without a socket is a process that was killed.
    return { node: app.get(GwyhNode), client: app.get(GwyhClientProxy), kill: () => socket.close() };
  }

  /** A gateway that has called a billing service, and is now idle. */
  async function startPair(heartbeat) {
    const gateway = await start({ service: 'gateway', heartbeat });
    const paid = [];
    @Controller()
    class Billing {
      @MessagePattern('total')
      total() {
        return 42;
      }

      @EventPattern('paid', { queue: 'billing' })
      record(id) {
        paid.push(id);
      }
    }
    const peers = [`127.0.0.1:${gateway.node.address.port}`];
    const startBilling = options => start({ service: 'billing', heartbeat, peers, ...options }, [Billing]);
    const total = () => lastValueFrom(gateway.client.send('total', {}));
    const pay = (id, options?) => lastValueFrom(gateway.client.emit('paid', id, options));
    const billing = await startBilling({});
    // A request waits only 250 ms for an unknown member, and a slow machine takes longer to join.
    await until(() => gateway.node.members().length === 1 && billing.node.isReady, SOON_MS);
    expect(await total()).toBe(42);
    await until(() => gateway.node.metrics().unicastQueueBytes === 0);
    await pause(300);
    const isAvoided = () => gateway.node.statistics().avoided.some(({ id }) => id === billing.node.id);
    return { gateway, billing, startBilling, total, pay, paid, isAvoided };
  }

  it.each([
    ['another port before any heartbeat', RARE, false],
    ['its port after a heartbeat', PATIENT, true],
  ])('a service that restarts on %s gets every request and group event', async (_, heartbeat, isSamePort) => {
    const { billing, startBilling, total, pay, paid, isAvoided } = await startPair(heartbeat);
    const { port } = billing.node.address;
    await billing.kill();
    if (isSamePort) await until(isAvoided, SOON_MS);
    await startBilling(isSamePort ? { bind: `127.0.0.1:${port}` } : {});
    if (!isSamePort) await until(isAvoided, SOON_MS);
    const ids = [1, 2, 3, 4, 5, 6];
    const [totals] = await Promise.all([Promise.all(ids.map(total)), ...ids.map(id => pay(id))]);
    expect(totals).toEqual(ids.map(() => 42));
    await until(() => paid.length === ids.length, SOON_MS);
    expect(paid.sort()).toEqual(ids);
  });

  it('a request, a group event and a confirmation fail once a killed service is down', async () => {
    const { gateway, billing, total, pay } = await startPair(IMPATIENT);
    const [cache] = [gateway, billing].map(({ node }) => new GwyhCache(node));
    await cache.invalidate('price', { confirm: true });
    await billing.kill();
    const calls = [total(), pay(1), cache.invalidate('price', { confirm: true, timeoutMs: 30_000 })];
    const ends = [];
    for (const call of [calls[0], calls[2]]) call.catch(error => ends.push(error.name));
    await until(() => ends.length === 2 && gateway.node.metrics().groupEventsLost === 1, SOON_MS);
    expect(ends.sort()).toEqual(['GwyhMemberLostError', 'GwyhUnconfirmedError']);
  });
});
