import { describe, expect, it } from 'vitest';
import { GwyhModule, GwyhNode, GwyhRecordBuilder } from '../../../lib/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { createAppCluster, on, startApp } from './applications.js';
import { numbers } from '../groups/servers.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';

describe.each(['announceEnd', 'endGracePeriod'])('an instance that lives on after %s()', step => {
  it.each([
    { client: 'MAIL' },
    { client: 'MAIL', getsCopies: true },
    { client: 'MAIL', extras: { queue: 'mail' } },
    { extras: { queue: 'mail' } },
    { extras: { queue: 'mail' }, key: 'a' },
    { extras: { queue: 'mail', attempts: 2 } },
  ])('gets a dead letter for each failure: %j', async ({ client, getsCopies, extras, key }) => {
    const cluster = createAppCluster();
    const fail = () => cluster.sleep(200).then(() => Promise.reject(new Error('down')));
    const providers = getsCopies ? [{ provide: 'old', inject: [GwyhNode], useFactory: announceNoInterest }] : [];
    await startApp(cluster, 'mail', [on('receipt', extras, fail)], { hasDeadLetters: false, providers });
    const imports = [GwyhModule.registerClients([{ name: 'MAIL', service: 'mail' }])];
    const shop = await startApp(cluster, 'shop', [], { imports });
    await cluster.pass(6_000);
    for (const id of numbers(8)) {
      const data = key ? new GwyhRecordBuilder(id).setKey(key).build() : id;
      (client ? shop.app.get(client) : shop.client).emit('receipt', data);
      if (id === 1) void internalsOf(shop.node).shutdown[step]();
      await cluster.pass(1_000);
    }
    await cluster.pass(5_000);
    expect(shop.undelivered.map(({ data }) => data).toSorted()).toEqual(numbers(8));
  });
});
