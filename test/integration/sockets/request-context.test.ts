import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { LoopbackCluster, until } from '../../support/nodes/loopback-cluster.js';

let cluster: LoopbackCluster;
beforeEach(() => {
  cluster = new LoopbackCluster();
});
afterEach(() => cluster.close());

it("a request that starts a node and emits goes on in its own context, and others' events are not told in it", async () => {
  const request = new AsyncLocalStorage<string>();
  const other = await cluster.add();
  const told: unknown[] = [];
  const went = new Set<unknown>();
  await request.run('request', async () => {
    const node = await cluster.add();
    node.onBroadcast(() => told.push(request.getStore()));
    await node.ready();
    went.add(request.getStore());
    // So many that some of them wait.
    for (let i = 0; i < 1_000; i++) {
      await node.broadcast(Buffer.alloc(2_000));
      went.add(request.getStore());
      if (i % 10 === 0) await other.broadcast(Buffer.from('other'));
    }
  });
  await until(() => told.length === 100);
  expect(went).toEqual(new Set(['request']));
  expect(new Set(told)).toEqual(new Set([undefined]));
});
