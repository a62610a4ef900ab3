import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT, RELEASE } from '../installations.mjs';

/** The replicas of each version share a limit, and those of the other version do not disturb them. */
export async function rateLimits(cluster) {
  const nodes = await cluster.add(...[RELEASE, CURRENT, RELEASE, CURRENT].map(version => ({ version })));
  for (const node of nodes) await node.call('startThrottler');
  let round = 0;
  await eventually(async () => {
    const caller = `caller ${round++}`;
    const admitted = { [RELEASE]: 0, [CURRENT]: 0 };
    for (let i = 0; i < 60; i++) {
      const node = nodes[i % nodes.length];
      if (await node.call('isAdmitted', caller)) admitted[node.version]++;
    }
    assert.deepEqual(admitted, { [RELEASE]: 10, [CURRENT]: 10 });
  });
  return 'each version admits the limit once';
}
