import { beforeAll, expect, it } from 'vitest';
import { numbers } from '../../../simulation/groups/servers.js';
import { startFleet } from '../../../simulation/scale/fleet.js';

const REPLICAS = 67;
const TEXT = 'x'.repeat(500);

let fleet, replicas, bystanders;

beforeAll(async () => {
  fleet = await startFleet(2 * REPLICAS + 4, REPLICAS);
  [replicas, bystanders] = [fleet.members.slice(0, REPLICAS), fleet.members.slice(REPLICAS)];
  await fleet.cluster.pass(8_000);
});

const takeEvents = () => replicas.map(({ got }) => got.splice(0));

it('the events of a service with over 64 replicas cost the other members nothing', async () => {
  const { cluster, bytesTo } = fleet;
  const bytes = await bytesTo(bystanders.slice(1), async () => {
    for (const n of numbers(20)) {
      bystanders[0].client.emit('order.paid', { n, TEXT });
      await cluster.pass(50, 50);
    }
  });
  expect(takeEvents()).toEqual(replicas.map(() => numbers(20)));
  // The events have 10 kB. The rest is heartbeats.
  expect(bytes).toBeLessThan(1_000);
});

it('events stay complete and in order when a burst exceeds what the emitter may copy', async () => {
  const { cluster, bytesTo } = fleet;
  const text = 'x'.repeat(5_000);
  const bytes = await bytesTo(bystanders.slice(1), async () => {
    for (const n of numbers(11)) bystanders[0].client.emit('order.paid', { n, text });
    await cluster.pass(6_000);
  });
  bystanders[0].client.emit('order.paid', { n: 11 });
  await cluster.pass(500);
  expect(takeEvents()).toEqual(replicas.map(() => numbers(12)));
  expect(bytes).toBeGreaterThan(text.length);
  expect(cluster.missed).toEqual([]);
});

it('after a crash, the one replica that has the last event repairs the others, with few handshakes', async () => {
  const { cluster, bytesTo } = fleet;
  const { client, instance } = bystanders.pop();
  for (const n of numbers(2)) {
    client.emit('order.paid', { n });
    await cluster.pass(250);
  }
  const lucky = replicas.toSorted((a, b) => (a.node.id < b.node.id ? -1 : 1)).at(-1);
  for (const each of replicas) if (each !== lucky) cluster.cut(instance, each.instance);
  client.emit('order.paid', { n: 2 });
  await cluster.network.run(0.4);
  instance.crash();
  const bytes = await bytesTo(replicas, () => cluster.pass(12_000));
  expect(takeEvents()).toEqual(replicas.map(() => numbers(3)));
  expect(cluster.missed).toEqual([]);
  // A summary from each replica to each other would be 40 kB.
  expect(bytes).toBeLessThan(20_000);
});
