import { expect, it } from 'vitest';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { RemoteCaches } from '../../../../lib/cache/bus/tool-requests.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';

async function start() {
  const cluster = new NodeCluster();
  const [node, other] = await cluster.add(2);
  const cache = new GwyhCache(node, { verify: 1 });
  async function read(key, ...values) {
    for (const value of values) await cache.wrap(key, typeof value === 'function' ? value : () => value);
  }
  return { cluster, cache, read, remote: new RemoteCaches(other, node.id, 1_000) };
}

it.each([
  [['a', 'b', 'a', 'b', 'a', 'b'], 1],
  [['a', 'b', 'a', 'a', 'b', 'b'], 0],
])('three entries whose checks see %j cause %i findings at once', async (values, findings) => {
  const { cluster, cache, read } = await start();
  for (let i = 0; i < 3; i++) {
    cluster.network.advance(1);
    await read(`user:${i}`, ...values);
  }
  expect(cache.stats()).toMatchObject({ findings, wrongChecks: 3 * findings });
  expect(cluster.warnings).toEqual(Array(findings).fill(expect.stringContaining('keeps alternating')));
});

it('an entry that has matched before needs no second load, and a second load that fails proves nothing', async () => {
  const { cluster, cache, read } = await start();
  await read('matched', 'a', 'a', 'b');
  expect(cache.stats().loads).toBe(3);
  const values = ['b'];
  await read('failing', 'a', () => values.pop() ?? Promise.reject(new Error('down')));
  await cluster.pass(4_500, 250);
  expect(cache.stats()).toMatchObject({ loads: 6, findings: 2 });
});

it('a value that cannot be compared fails no read, and a tool gets the results by prefix', async () => {
  const { cluster, cache, read, remote } = await start();
  await read('odd:1', {}, { toJSON: () => JSON.parse('{') });
  await read('user:1', 1, 1, 1);
  expect(cache.stats().checks).toBe(2);
  expect(await cluster.outcome(remote.checks())).toMatchObject([
    { prefix: 'odd', matched: 0, uncompared: 1 },
    { prefix: 'user', matched: 2, uncompared: 0 },
  ]);
});

it('rows in another order get their own remedy', async () => {
  const { cluster, read } = await start();
  await read('rows', [1, 2], [2, 1]);
  await cluster.pass(4_500, 250);
  expect(cluster.warnings).toEqual([expect.stringContaining('Sort them by a unique column')]);
});
