import { beforeEach, describe, expect, it } from 'vitest';
import { GWYH_VISITOR } from '../../../../lib/runtime/index.js';
import { INTERNALS } from '../../../../lib/runtime/lifecycle/internals.js';
import { DNS_NAME, NodeCluster } from '../../../support/nodes/node-cluster.js';

const TOOL = { tags: { [GWYH_VISITOR]: 'watch' } };
const [HOST, SEED] = ['10.9.0.1', '10.9.0.2'];

let cluster, node, connectivity, warnings, others, partitions;
beforeEach(() => (cluster = new NodeCluster()));

const pass = ms => cluster.pass(ms, Math.min(ms, 2_500));
const knows = (instance, state) => node.members().find(({ id }) => id === instance.node.id)?.state === state;

/** Starts the node under test, and then other instances that have it as their seed. */
async function start(options = {}, otherOptions = []) {
  ({ node, warnings } = await cluster.start({ bind: `${HOST}:6969`, ...options }));
  ({ connectivity } = node[INTERNALS]);
  [others, partitions] = [[], []];
  node[INTERNALS].onPartition(cause => partitions.push(cause));
  for (const each of otherOptions) others.push(await cluster.start({ peers: [HOST], ...each }));
  if (others.length > 0) await cluster.converge();
}

/** Returns how long it takes until the condition holds, ms. */
function timeUntil(condition) {
  const { network } = cluster;
  const startedAt = network.now();
  expect(network.advanceUntil(condition, 120_000)).toBe(true);
  return network.now() - startedAt;
}

function crash(...instances) {
  for (const instance of instances) instance.crash();
  timeUntil(() => instances.every(instance => knows(instance, undefined)));
}

describe('a node that is cut off', () => {
  it('is partitioned from the first review after 4.5 s of silence, until 15 s after the next one without it', async () => {
    await start({}, [{}, {}]);
    cluster.isolate(node);
    timeUntil(() => !node.isReady || others.some(other => knows(other, 'suspect')));
    expect(timeUntil(() => connectivity.isPartitioned)).toBeCloseTo(5_000, -2);
    cluster.network.heal();
    timeUntil(() => node.isReady && others.every(other => knows(other, 'up')));
    const catchUpMs = timeUntil(() => !connectivity.isPartitioned);
    expect([catchUpMs >= 15_000, catchUpMs <= 17_500]).toEqual([true, true]);
    expect(partitions).toEqual([expect.stringMatching(/^Missing: .+, .+\.$/), undefined]);
    expect(connectivity.partitionedUntil).toBeCloseTo(cluster.network.now(), -2);
  });

  it('with a few others, and so stays ready, is partitioned while the rest are only suspects', async () => {
    await start({}, Array(5).fill({}));
    cluster.isolate(node, others[0].node);
    timeUntil(() => connectivity.isPartitioned);
    expect([node.isReady, node.members().length]).toEqual([true, 5]);
  });

  it('is not partitioned if it is ready again at once', async () => {
    await start({}, [{}, {}]);
    cluster.isolate(node);
    timeUntil(() => !node.isReady);
    cluster.network.heal();
    await pass(20_000);
    expect(partitions).toEqual([]);
  });

  it.each([
    ['tools', TOOL, () => {}],
    ['members that have announced their end', {}, other => other.node[INTERNALS].shutdown.announceEnd()],
  ])('from %s is not partitioned', async (_, options, prepare) => {
    await start({}, [options, options]);
    others.forEach(prepare);
    await pass(500);
    cluster.isolate(node);
    timeUntil(() => node.members().length === 0);
    await pass(5_000);
    expect(partitions).toEqual([]);
  });
});

describe('a loss', () => {
  it('is a partition at once, lists the latest eight members, and is logged once', async () => {
    await start({}, Array(9).fill({}));
    const lost = [];
    node.on('down', ({ address }) => lost.unshift(address));
    crash(...others);
    expect([connectivity.isPartitioned, connectivity.mayHaveInstances()]).toEqual([true, true]);
    expect(connectivity.missing.lostAddresses).toEqual(lost.slice(0, 8));
    await pass(70_000);
    expect(warnings.filter(line => line.includes('CONTACT_LOST'))).toHaveLength(1);
    expect(partitions).toEqual([expect.stringMatching(/ and \d more\.$/)]);
  });

  it('is not logged later, when others leave', async () => {
    await start({}, Array(5).fill({}));
    crash(others[0], others[1]);
    await pass(2_500);
    await cluster.outcome(Promise.all([others[2].node.close(), others[3].node.close()]));
    await pass(5_000);
    expect(warnings.filter(line => line.includes('CONTACT_LOST'))).toEqual([]);
  });

  it('ends with a leave that another member passes on', async () => {
    await start({}, [{}, {}]);
    cluster.isolate(node);
    timeUntil(() => node.members().length === 0);
    cluster.network.heal();
    cluster.cut(cluster.instances[0], others[0]);
    timeUntil(() => knows(others[1], 'up'));
    await cluster.outcome(others[0].node.close());
    await pass(25_000);
    expect([connectivity.isPartitioned, connectivity.missing.lostNames]).toEqual([false, []]);
  });

  it.each([
    ['a replica', { service: 'shop' }, false],
    ['another service', { service: 'mail' }, true],
    ['a tool', { service: 'shop', ...TOOL }, true],
  ])('that is followed by the start of %s, %j, remains a partition: %s', async (_, options, expected) => {
    await start({ service: 'shop' }, [{ service: 'shop' }]);
    await pass(70_000);
    crash(others[0]);
    const successor = await cluster.start({ peers: [HOST], ...options });
    await pass(70_000);
    expect(connectivity.isPartitioned).toBe(expected);
    await cluster.outcome(successor.node.close());
    await pass(70_000);
    expect(connectivity.isPartitioned).toBe(true);
  });

  it('ends when discovery drops the member', async () => {
    await start({ peers: [DNS_NAME] }, [{}, {}]);
    await pass(150_000);
    crash(others[0]);
    await pass(20_000);
    expect(connectivity.isPartitioned).toBe(true);
    cluster.network.names.set(DNS_NAME, [HOST, others[1].host]);
    await pass(60_000);
    expect(connectivity.isPartitioned).toBe(false);
  });

  it('is not reported by a node that has closed', async () => {
    await start({}, [{}, {}]);
    const reports = [];
    node[INTERNALS].onSilentDeparture(departure => reports.push(departure));
    crash(others[0]);
    await cluster.outcome(node.close());
    await pass(20_000);
    expect([reports, partitions]).toEqual([[], []]);
  });
});

describe('seeds', () => {
  it.each([
    ['list nobody keep the join pending', () => [], true],
    ['include the node keep no join pending', [HOST, SEED], false],
  ])('that %s, and make no outsider', async (_, peers, isPending) => {
    await start({ peers });
    await pass(1_000);
    expect(node[INTERNALS].explainFailedJoin()).toBeUndefined();
    expect(node[INTERNALS].explainPendingJoin() !== undefined).toBe(isPending);
  });

  it.each([
    [[HOST], 'GWYH_CLUSTER_SINGLE_REPLICA'],
    [[HOST, SEED], 'GWYH_CLUSTER_NO_RESPONSE'],
  ])('%j draw %s from a node without members', async (peers, code) => {
    await start({ peers });
    await pass(70_000);
    expect(warnings[0]).toContain(code);
  });

  it('that list only the node make no single replica while a member is missing', async () => {
    await start({ peers: [HOST] }, [{}]);
    crash(others[0]);
    await pass(70_000);
    expect(warnings.filter(line => line.includes('SINGLE_REPLICA'))).toEqual([]);
  });

  it('that are silent for 5 s are a partition, and hide no instance after a join', async () => {
    await start({ peers: [SEED] });
    await pass(1);
    expect(timeUntil(() => connectivity.isPartitioned)).toBeCloseTo(5_000, -2);
    const seed = await cluster.start({ bind: `${SEED}:6969` });
    await cluster.until(() => node.isReady);
    await cluster.outcome(seed.node.close());
    expect([connectivity.isPartitioned, connectivity.mayHaveInstances()]).toEqual([false, false]);
  });

  it('of the default may be other instances for 5 s, but are no partition and keep no join pending', async () => {
    await start({ peers: undefined, bind: '127.0.0.1:6970' });
    await pass(1);
    expect(node[INTERNALS].explainPendingJoin()).toBeUndefined();
    expect(timeUntil(() => !connectivity.mayHaveInstances())).toBeCloseTo(5_000, -2);
    await pass(10_000);
    expect(partitions).toEqual([]);
  });

  it.each([
    [1, [{}]],
    [0, []],
  ])(
    'that are listed later, and stay silent, draw %i warnings from a node with as many peers',
    async (count, peers) => {
      await start({ peers: [DNS_NAME] }, peers);
      await pass(10_000);
      cluster.network.names.set(DNS_NAME, [...cluster.network.names.get(DNS_NAME), SEED]);
      await pass(250_000);
      expect(warnings.filter(line => line.includes('SEEDS_SILENT'))).toHaveLength(count);
    },
  );
});

/** Returns what the node logs. */
async function joinLate(options) {
  const lines = [];
  const keep = line => lines.push(line);
  const seed = await cluster.start({ bind: `${SEED}:6969` });
  await start({ peers: [SEED], logger: { log: keep, warn() {}, error() {} }, ...options });
  cluster.isolate(seed.node);
  await pass(20_000);
  cluster.network.heal();
  timeUntil(() => node.isReady);
  return lines;
}

describe('a join 20 s after the start', () => {
  it.each([
    [{}, 1],
    [{ observer: true }, 0],
    [{ zone: GWYH_VISITOR }, 0],
    [TOOL, 0],
  ])('of a node with %j is logged and raises missed %i times', async (options, count) => {
    const lines = await joinLate(options);
    await pass(2_500);
    expect(lines.filter(line => line.includes('Joined cluster'))).toHaveLength(count);
    expect(cluster.instances[1].missed).toHaveLength(count);
  });

  it.each([
    ['a visitor has made the node ready at its start', 0, { zone: GWYH_VISITOR }],
    ['the node first meets an instance that has just started', 20_000, {}],
  ])('is late even if %s', async (_, startsAfterMs, options) => {
    const seed = await cluster.start({ bind: `${SEED}:6969` });
    cluster.isolate(seed.node);
    await start({ peers: [SEED] });
    cluster.network.advance(startsAfterMs);
    await cluster.start({ peers: [HOST], ...options });
    await pass(20_000);
    expect(cluster.instances[1].missed).toEqual([]);
    cluster.network.heal();
    timeUntil(() => knows(seed, 'up'));
    await pass(5_000);
    expect(cluster.instances[1].missed).toHaveLength(1);
  });
});
