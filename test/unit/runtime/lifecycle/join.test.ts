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

it('nodes in 240.0.0.0/4 find each other through one seed', async () => {
  const cluster = new NodeCluster();
  for (const host of ['240.1.0.1', '247.0.0.2', '255.1.0.3']) {
    await cluster.start({ bind: `${host}:6969`, peers: ['240.1.0.1'] });
  }
  await cluster.pass(10_000, 1_000);
  expect(cluster.nodes.map(node => node.members().length)).toEqual([2, 2, 2]);
  expect(cluster.warnings).toEqual([]);
});

it.each([
  [{ bind: '0.1.2.3:6969' }, [expect.stringContaining('do not share an address such as 0.1.2.3')]],
  [{ bind: '0.1.2.3:6969', advertise: '240.1.2.3:6969' }, []],
])('an address that gossip discards draws a warning unless another is advertised: %j', async (options, expected) => {
  const cluster = new NodeCluster();
  await cluster.start(options);
  expect(cluster.warnings).toEqual(expected);
});

it('a single replica warns once, and again each minute when a silent seed is listed', async () => {
  const cluster = new NodeCluster();
  cluster.network.names.set('shop.test', ['10.9.0.1']);
  await cluster.start({ bind: '10.9.0.1:6969', peers: ['shop.test'] });
  await cluster.pass(300_000, 5_000);
  expect(cluster.warnings).toEqual([expect.stringContaining('(shop.test:6969) list only this node')]);
  cluster.network.names.set('shop.test', ['10.9.0.1', '10.9.0.2']);
  await cluster.pass(120_000, 5_000);
  expect(cluster.warnings.slice(1)).toEqual(Array(2).fill(expect.stringContaining('No response from the seeds')));
});

it.each([
  ['its seed', { peers: ['10.9.0.1:6969'] }, { peers: [] }],
  ['the instance that had contacted it', { peers: undefined }, { peers: ['10.9.0.2:6969'] }],
])('a survivor does not warn after %s has stopped gracefully', async (_name, own, others) => {
  const cluster = new NodeCluster();
  const [, other] = await cluster.add([
    { bind: '10.9.0.2:6969', ...own },
    { bind: '10.9.0.1:6969', ...others },
  ]);
  await cluster.outcome(other.close());
  await cluster.pass(150_000, 5_000);
  expect(cluster.warnings).toEqual([]);
});

it('a survivor warns of a seed that has crashed, also if another instance has stopped since', async () => {
  const cluster = new NodeCluster();
  const [, , other] = await cluster.add(3);
  cluster.instances[0].crash();
  await cluster.pass(30_000, 1_000);
  await cluster.outcome(other.close());
  await cluster.pass(60_000, 5_000);
  expect(cluster.warnings).toContainEqual(expect.stringContaining('No response from the seeds'));
});
