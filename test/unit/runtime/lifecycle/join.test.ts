import { describe, expect, it } from 'vitest';
import { GWYH_VISITOR } from '../../../../lib/runtime/index.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

function recordJoins() {
  const lines = [];
  return { lines, logger: { log: line => line.startsWith('Joined') && lines.push(line), warn() {}, error() {} } };
}

describe('the log line of the join', () => {
  it('counts the other instances, and is not repeated after an outage', async () => {
    const cluster = new NodeCluster();
    const { lines, logger } = recordJoins();
    await cluster.add(3);
    const [node] = await cluster.add([{ logger }]);
    cluster.isolate(node);
    expect(await cluster.until(() => !node.isReady)).toBe(true);
    cluster.network.heal();
    expect(await cluster.until(() => cluster.isWhole)).toBe(true);
    expect(lines).toEqual(['Joined cluster "default" with 3 other instances.']);
  });

  it.each([{ zone: GWYH_VISITOR }, { tags: { [GWYH_VISITOR]: 'test' } }])(
    'ignores a visitor with %j',
    async options => {
      const cluster = new NodeCluster();
      const { lines, logger } = recordJoins();
      await cluster.add([{ logger }, { ...options, logger }]);
      expect(lines).toEqual([]);
      await cluster.add(1);
      expect(lines).toEqual(['Joined cluster "default" with 1 other instance.']);
    },
  );
});
