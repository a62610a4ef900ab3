import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../../lib/cache/index.js';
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

it('a cache follows the join of a mock that has only the published API', async () => {
  const cluster = new NodeCluster();
  const { node } = await cluster.start();
  const mock = new Proxy(
    {},
    {
      get(_, name) {
        if (typeof name === 'symbol' || name === 'serve') return undefined;
        return typeof node[name] === 'function' ? node[name].bind(node) : node[name];
      },
    },
  );
  const cache = new GwyhCache(mock, { bypassWhenIsolated: true });
  let loads = 0;
  const read = () => cluster.outcome(cache.wrap('price', () => ++loads));
  expect([await read(), await read()]).toEqual([1, 2]);
  const [other] = await cluster.add(1);
  expect([await read(), await read()]).toEqual([3, 3]);
  await cluster.outcome(other.close());
  await cluster.add([{ peers: [node.address.address] }]);
  expect([await read(), await read()]).toEqual([4, 4]);
});
