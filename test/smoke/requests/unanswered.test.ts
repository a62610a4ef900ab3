import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';

it.each([
  { stalls: false, warnings: 1 },
  { stalls: true, warnings: 0 },
])('a firewall is blamed only if others keep reaching the silent member: %j', async ({ stalls, warnings }) => {
  disableRelays();
  const cluster = new NodeCluster(1, { defaults: () => ({ detectionTimeMs: 9_000 }) });
  const [client, server] = await cluster.add(4);
  server.serve('echo', ({ payload }) => payload);
  await cluster.outcome(client.request('echo', bytes()));
  cluster.cut(cluster.instances[0], cluster.instances[1]);
  if (stalls) void cluster.sleep(1_800).then(() => cluster.instances[1].stall());
  await cluster.outcome(client.request('echo', bytes(), { timeoutMs: 12_000 }));
  expect(cluster.instances[0].warnings.filter(line => line.includes('answers other members'))).toHaveLength(warnings);
});
