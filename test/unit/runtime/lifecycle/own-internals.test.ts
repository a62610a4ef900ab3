import { beforeEach, describe, expect, it } from 'vitest';
import { INTERNALS } from '../../../../lib/runtime/lifecycle/internals.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';

let cluster;
beforeEach(() => (cluster = new NodeCluster()));

const JOBS = [{ group: 'g', pattern: 'job', wildcards: false, attempts: 1 }];
const EXPECTED = [{ group: 'g', pattern: 'job', isText: true, waitMs: 100 }];
const run = (_, event) => (event.begin(), event.end(), true);
const pass = ms => cluster.pass(ms, Math.min(ms, 500));

it('a node that has not started knows nothing, and waits for nothing', () => {
  const node = cluster.create();
  const internals = node[INTERNALS];
  expect([internals.wasListConfirmed, internals.hasKeys, internals.isEnding, node.freezeCount]).toEqual([
    true,
    true,
    false,
    0,
  ]);
  expect([internals.advertisedBy('x'), internals.hasEnded('x', () => []), internals.explainPendingJoin()]).toEqual([
    [],
    false,
    undefined,
  ]);
});

it.each(['before', 'after'])('a group that is expected %s the start reports its losses to the listener', async when => {
  const node = cluster.create();
  const [internals, losses] = [node[INTERNALS], []];
  internals.setLossListener(
    loss => losses.push(loss),
    () => true,
  );
  if (when === 'after') await node.start();
  internals.expectGroups(EXPECTED);
  await node.start();
  void internals.emitEvent('job', bytes(), undefined);
  await pass(200);
  expect(losses).toMatchObject([{ group: 'g', reason: 'noMember' }]);
});

it('a member knows the names and groups that another advertises', async () => {
  const [from, to] = await cluster.add(2, node => {
    node.serve('ask', () => bytes());
    node[INTERNALS].joinGroups(JOBS, run);
  });
  await pass(500);
  expect(from[INTERNALS].advertisedBy(to.id)).toContainEqual(expect.objectContaining({ pattern: 'job', queue: 'g' }));
});

it('missed events of the application are reported only while the node runs', async () => {
  const node = cluster.create();
  const report = count =>
    node[INTERNALS].reportMissed({ reason: 'dropped', origin: { id: node.id, zone: node.zone }, count });
  report(1);
  await node.start();
  report(2);
  await pass(2_000);
  expect([cluster.missed, node.metrics().missed]).toMatchObject([[{ count: 2 }], 1]);
});

it('an event for one service is checked, follows the hook, and resolves when it is confirmed', async () => {
  const [from, to] = await cluster.add([{ maxMessageBytes: 1_024 }, { service: 'mail' }]);
  const steps = [];
  to[INTERNALS].listenAsService((message, event) => steps.push('run') && run(message, event), {
    names: ['job'],
    wildcards: [],
  });
  await pass(5_000);
  from[INTERNALS].setBeforeMessage(() => steps.push('hook'));
  const emit = (size, options) =>
    from[INTERNALS].emitToService(
      { service: 'mail', confirm: true, timeoutMs: 100 },
      'job',
      Buffer.alloc(size),
      options,
    );
  expect(() => emit(1_025)).toThrow(/1025/);
  expect([await cluster.outcome(emit(1)), steps]).toEqual([undefined, ['hook', 'run']]);
  expect(await cluster.outcome(emit(1, { zones: ['elsewhere'] }))).toMatchObject({ name: 'GwyhDeliveryError' });
  expect(from.statistics().deliveries).toMatchObject([{ service: 'mail', addressed: 2, givenUp: { noMember: 1 } }]);
});

async function watch(count = 2) {
  const [node, other] = await cluster.add(count);
  const seen = [];
  for (const event of ['down', 'left']) node.on(event, ({ state }) => seen.push(`${event} as ${state}`));
  node[INTERNALS].onLeave(id => seen.push(id === other.id && 'leave'));
  node[INTERNALS].onPartition(cause => seen.push(cause ?? 'healed'));
  return { node, other, seen, connectivity: node[INTERNALS].connectivity };
}

describe('a departure', () => {
  it('after the announcement of the end counts as a leave', async () => {
    const { other, seen, connectivity } = await watch();
    other[INTERNALS].shutdown.announceEnd();
    await pass(1_000);
    expect([other[INTERNALS].isEnding, connectivity.isEnding(other.id)]).toEqual([true, true]);
    cluster.instances[1].crash();
    await pass(60_000);
    expect([seen, connectivity.isPartitioned, connectivity.mayHaveInstances()]).toEqual([
      ['leave', 'left as left'],
      false,
      false,
    ]);
  });

  it('without one is a partition, which names the member until it returns', async () => {
    const { node, other, seen, connectivity } = await watch();
    expect([connectivity.mayHaveInstances(), connectivity.partitionedUntil < Infinity]).toEqual([true, true]);
    cluster.isolate(other);
    await pass(60_000);
    const late = [];
    node[INTERNALS].onPartition(cause => late.push(cause));
    expect(seen.toSorted()).toEqual([expect.stringMatching(/^Missing: /), 'down as down']);
    expect([late.length, connectivity.mayHaveInstances(), connectivity.missing.lostAddresses]).toEqual([
      1,
      true,
      [`${other.address.address}:6969`],
    ]);
    expect(cluster.instances[0].warnings.filter(line => line.includes('Lost contact with 1 of 1'))).toHaveLength(1);
    cluster.network.heal();
    await cluster.until(() => node.members().length === 1);
    const returnedAt = cluster.network.now();
    await pass(25_000);
    expect([seen.slice(2), connectivity.missing.lostNames]).toEqual([['healed'], []]);
    // The member has 15 s to catch up.
    expect(connectivity.partitionedUntil - returnedAt).toBeGreaterThanOrEqual(14_500);
  });
});

describe('a node without members', () => {
  it.each([
    ['has a silent seed', true, ['10.9.0.2'], expect.stringContaining('No response')],
    ['is its only seed', false, ['10.9.0.1'], undefined],
    ['has no seeds', false, [], undefined],
  ])('that %s may have other instances: %s', async (_, hasOthers, peers, expected) => {
    const { node } = await cluster.start({ bind: '10.9.0.1:6969', peers });
    const { connectivity } = node[INTERNALS];
    await pass(4_000);
    expect([connectivity.isPartitioned, connectivity.mayHaveInstances()]).toEqual([false, hasOthers]);
    await pass(20_000);
    expect([node[INTERNALS].explainFailedJoin(), node[INTERNALS].explainPendingJoin()]).toEqual([expected, expected]);
    expect(connectivity.isPartitioned).toBe(hasOthers);
  });

  it('whose seed has no address says so', async () => {
    const { node } = await cluster.start({ peers: ['absent.test'] });
    await pass(1_000);
    expect(node[INTERNALS].explainPendingJoin()).toContain('No address was found for the seeds (absent.test');
  });

  it('is no longer partitioned as soon as it joins its silent seed', async () => {
    const { node } = await cluster.start({ peers: ['10.9.0.2'] });
    const causes = [];
    node[INTERNALS].onPartition(cause => causes.push(cause));
    await pass(20_000);
    await cluster.start({ bind: '10.9.0.2:6969' });
    await cluster.until(() => node.isReady);
    expect([causes, node[INTERNALS].explainPendingJoin()]).toEqual([
      [expect.stringContaining('No seed'), undefined],
      undefined,
    ]);
  });
});

it('a node that has lost its links is partitioned before it declares anyone down', async () => {
  const [node] = await cluster.add(3);
  const { connectivity } = node[INTERNALS];
  cluster.isolate(node);
  await cluster.until(() => connectivity.isPartitioned);
  expect([node.members().length, connectivity.partitionCause.split(', ').length > 1]).toEqual([2, true]);
});

it('the crash of a visitor is no partition', async () => {
  const [node] = await cluster.add([{}, { tags: { 'gwyh-visitor': 'test' } }]);
  const { connectivity } = node[INTERNALS];
  expect(connectivity.mayHaveInstances()).toBe(false);
  cluster.instances[1].crash();
  await pass(40_000);
  expect([node.members(), connectivity.isPartitioned]).toEqual([[], false]);
});

it('a member warns once of a seed that has never answered, and is not partitioned', async () => {
  const [, node] = await cluster.add([{ bind: '10.9.0.1:6969' }, { peers: ['10.9.0.1', '10.9.0.7'] }]);
  await cluster.pass(200_000, 5_000);
  expect([cluster.warnings, node[INTERNALS].connectivity.isPartitioned]).toEqual([
    [expect.stringMatching(/10\.9\.0\.7.*SEEDS_SILENT/)],
    false,
  ]);
});

it.each([
  ['shop', true],
  ['mail', false],
])('the crash of an instance of "%s" is a silent departure of a replica: %s', async (service, isReplica) => {
  const [node, other] = await cluster.add([{ service: 'shop' }, { service }], each => each.serve('ask', () => bytes()));
  const departures = [];
  node[INTERNALS].onSilentDeparture(departure => departures.push(departure));
  await pass(500);
  cluster.instances[1].crash();
  await cluster.pass(70_000, 2_000);
  expect(departures[0]).toMatchObject({ id: other.id, isReplica, hasAnnouncedEnd: false });
});

it('two nodes that have run apart raise missed when they join', async () => {
  await cluster.start();
  const { node } = await cluster.start();
  cluster.isolate(node);
  await pass(8_000);
  cluster.network.heal();
  await cluster.until(() => cluster.isWhole);
  await pass(2_000);
  expect(cluster.instances.map(({ missed }) => missed.length)).toEqual([1, 1]);
});
