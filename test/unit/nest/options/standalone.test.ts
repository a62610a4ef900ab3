import { inspect } from 'node:util';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, EventPattern } from '@nestjs/microservices';
import { describe, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhNode, GwyhServer } from '../../../../lib/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';

const custom = { customClass: GwyhClientProxy, options: { zone: 'gateway' } };

it.each([
  ['register', ClientsModule.register([{ name: 'CLIENT', ...custom }])],
  ['registerAsync', ClientsModule.registerAsync([{ name: 'CLIENT', useFactory: () => custom }])],
])('a client from ClientsModule.%s reaches a strategy, and both close their nodes', async (_, clients) => {
  const zones = [];
  const controllers = [handler(EventPattern('x'), (_, context) => zones.push(context.getOrigin().zone))];
  // Twice, because register() reuses its client.
  for (let round = 0; round < 2; round++) {
    const cluster = await startCluster(2, async index => {
      if (index === 1) return NestFactory.createApplicationContext(moduleOf({ imports: [clients] }), { logger: false });
      const app = await NestFactory.createMicroservice(moduleOf({ controllers }), {
        strategy: new GwyhServer(),
        logger: false,
      });
      await app.listen();
      return app;
    });
    const [worker, gateway] = cluster.apps;
    const nodes = [worker.unwrap(), gateway.get('CLIENT').unwrap()];
    gateway.get('CLIENT').emit('x');
    await cluster.stop(gateway);
    await cluster.stop(worker);
    expect(nodes.map(node => node.isClosed)).toEqual([true, true]);
  }
  expect(zones).toEqual(['gateway', 'gateway']);
});

describe.each([GwyhServer, GwyhClientProxy])('$name', Type => {
  it('leaves a given node open', async () => {
    const node = new GwyhNode({ network: new VirtualNetwork() });
    await new Type(node).close();
    expect(node.isClosed).toBe(false);
  });

  it.each([
    [{ peer: [] }, 'Did you mean "peers"'],
    [{ subscriptions: 0 }, 'subscriptions'],
    [{ inheritAppConfig: true }, 'connectMicroservice()'],
    ['eu-west-1', 'options object'],
  ])('refuses %j', (options, message) => {
    expect(() => new Type(options)).toThrow(message);
  });

  it('does not expose its keys', () => {
    expect(inspect(new Type({ keys: ['a long passphrase'] }), { depth: 10 })).not.toContain('passphrase');
  });
});

it('a strategy refuses handlers: explicit rather than serve everything', () => {
  expect(() => new GwyhServer({ handlers: 'explicit' })).toThrow('Import GwyhModule');
});
