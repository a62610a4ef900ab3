import { expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

it('a zone that was briefly unreachable gets the last events of a busy replica that has crashed', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 0.2 } });
  const replicas = Array.from({ length: 18 }, (_, i) => ({ zone: `zone-${i % 3}` }));
  const handled = replicas.map((): number[] => []);
  const nodes = await cluster.add(replicas, (node, i) =>
    node.onBroadcast(payload => void handled[i].push(Number(text(payload)))),
  );
  const sender = nodes.at(-1)!;
  const events = Array.from({ length: 14 }, (_, i) => i);
  await cluster.pass(3_000, 1_000);

  for (const event of events) {
    if (event === 11) cluster.isolate(...nodes.filter((_, i) => i % 3 === 0));
    void sender.broadcast(bytes(`${event}`));
    await cluster.pass(300, 100);
  }
  cluster.isolate(sender);
  await cluster.pass(15_000, 1_000);

  expect(handled.slice(0, -1)).toEqual(replicas.slice(1).map(() => events));
});
