import { describe, expect, it, vi } from 'vitest';
import { GwyhServer } from '../../../lib/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers, startServer } from './servers.js';

const WARNING = /^Shutting down before learning the current handlers of 1 member\./;

/** Starts a group's first member, and returns once the emitter has heard of its profile but does not have it. */
async function startGroup({
  isMemberKnown = false,
  closeTimeoutMs = undefined,
  before = async (_emitter, _cluster) => {},
} = {}) {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 100 } });
  const emitter = await startServer(cluster, [], { closeTimeoutMs });
  await cluster.add(16);
  const { node, logger } = cluster.createInstance({ service: 'billing' });
  if (isMemberKnown) await node.start();
  await emitter.emit('other');
  // Lets that event expire.
  await cluster.pass(40_000);
  await before(emitter, cluster);
  const ran = [];
  const server = new GwyhServer(node, { logger });
  server.addHandler('job', async n => void ran.push(n), true, { queue: 'workers' });
  server.listen(() => {});
  const { directory } = emitter.node['running'].messaging;
  expect(await cluster.network.runUntil(() => directory.isOutdated(node.id), 10_000)).toBe(true);
  const warnings = () => cluster.warnings.filter(line => WARNING.test(line));
  const source = cluster.instances.find(each => each.node.id === directory.wanted.get(node.id).asked);
  return { cluster, emitter, worker: node, source, ran, warnings };
}

/** An event for a service without replicas would wait for one anyway. */
async function addPlainReplica(_emitter, cluster) {
  await startServer(cluster, [['job', undefined, () => {}]], { service: 'billing' });
  await cluster.pass(10_000);
}

describe.each([
  ['a node', emitter => emitter.stop()],
  ['an application', emitter => internalsOf(emitter.node).shutdown.settleEvents().then(emitter.stop)],
])('%s that closes while the profile of a new group is on its way', (_, close) => {
  it('delivers its last events to the group, without a warning', async () => {
    const { cluster, emitter, ran } = await startGroup();
    for (const n of [1, 2, 3]) void emitter.emit('job', n);
    await cluster.outcome(close(emitter));
    await cluster.pass(5_000);
    expect(ran).toEqual([1, 2, 3]);
    expect(cluster.warnings).toEqual([]);
  });

  it.each([
    ['a new member', false],
    ['a known member', true],
  ])('delivers them to %s if the source of the profile is unreachable', async (_member, isMemberKnown) => {
    const { cluster, emitter, source, ran, warnings } = await startGroup({ isMemberKnown });
    cluster.isolate(source.node);
    void emitter.emit('job', 1);
    await cluster.outcome(close(emitter));
    await cluster.pass(5_000);
    expect(ran).toEqual([1]);
    expect(warnings()).toEqual([]);
  });

  it('delivers an event for one service to its new group', async () => {
    const { cluster, emitter, source, ran } = await startGroup({ before: addPlainReplica });
    cluster.isolate(source.node);
    emitter.client.forService('billing').emit('job', 1);
    await cluster.outcome(close(emitter));
    await cluster.pass(5_000);
    expect(ran).toEqual([1]);
  });

  it('warns once if the profile does not arrive', async () => {
    const { cluster, emitter, warnings } = await startGroup();
    cluster.isolate(emitter.node);
    void emitter.emit('job', 1);
    await cluster.outcome(close(emitter));
    expect(warnings()).toHaveLength(1);
  });

  it('does not wait for the profile if it has no recent events', async () => {
    const { cluster, emitter, warnings } = await startGroup();
    cluster.isolate(emitter.node);
    await cluster.outcome(close(emitter));
    expect(warnings()).toEqual([]);
  });
});

it('waits for a profile that is announced between the two steps of an application’s shutdown', async () => {
  const { cluster, emitter, source, ran } = await startGroup({
    before: ({ emit, node }) => emit('other').then(() => internalsOf(node).shutdown.settleEvents()),
  });
  cluster.isolate(source.node);
  void emitter.emit('job', 1);
  await cluster.outcome(emitter.stop());
  await cluster.pass(5_000);
  expect(ran).toEqual([1]);
});

it.each([
  ['does not warn of a profile whose owner leaves', ({ worker }) => worker.close(), 0],
  ['warns of a profile whose owner is reported down', ({ cluster, worker }) => cluster.isolate(worker), 1],
])('%s', async (_title, remove, count) => {
  const lab = await startGroup({ isMemberKnown: true, closeTimeoutMs: 30_000 });
  const { cluster, emitter, warnings } = lab;
  // Keeps the profile from arriving, whoever is asked.
  vi.spyOn(emitter.node['running'].messaging.directory, 'receive').mockReturnValue(true);
  void emitter.emit('job', 1);
  await cluster.outcome(Promise.all([emitter.stop(), remove(lab)]));
  expect(warnings()).toHaveLength(count);
});

/** Collects the members that leave while the closing node still waits for their profile. */
function recordLeavesOfAwaitedMembers(node) {
  const { profilesAtClose } = node['running'].messaging.events.groups;
  const { engine, directory } = profilesAtClose.parts;
  const reviewMember = profilesAtClose.reviewMember.bind(profilesAtClose);
  const ids = [];
  profilesAtClose.reviewMember = id => {
    const isAwaited = profilesAtClose.authors.has(id) && directory.isOutdated(id);
    if (isAwaited && engine.member(id)?.state === 'left') ids.push(id);
    reviewMember(id);
  };
  return ids;
}

/** Stops ten members within `spreadMs`. Returns their warnings, and the members that left while their profile was awaited. */
async function stopWholeCluster({ seed, latencyMs, spreadMs }) {
  const cluster = new NodeCluster(seed, { conditions: { latencyMs, jitterMs: 10 } });
  const servers = [];
  for (const i of numbers(10)) {
    const [pattern, queue] = i < 2 ? ['job', 'w'] : i < 4 ? ['b', 'v'] : [`x${i}`];
    servers.push(await startServer(cluster, [[pattern, queue, () => {}]]));
  }
  await cluster.pass(6_000, 500);
  for (const { emit } of servers) await emit('job', 1);
  await cluster.pass(1_000, 100);
  const stop = async (server, i) => {
    await cluster.sleep((((i * 7 + seed * 3) % 10) / 10) * spreadMs);
    if (seed % 2 === 1) await internalsOf(server.node).shutdown.settleEvents();
    await server.stop();
  };
  const races = servers.map(({ node }) => recordLeavesOfAwaitedMembers(node));
  await cluster.outcome(Promise.all(servers.map(stop)));
  expect(cluster.nodes.filter(node => node.isClosed)).toHaveLength(10);
  return { warnings: cluster.warnings, races: races.flat() };
}

it('does not warn of missing profiles when a whole cluster shuts down', async () => {
  const runs = [
    await stopWholeCluster({ seed: 2, latencyMs: 80, spreadMs: 400 }),
    await stopWholeCluster({ seed: 21, latencyMs: 5, spreadMs: 200 }),
    await stopWholeCluster({ seed: 94, latencyMs: 30, spreadMs: 400 }),
    await stopWholeCluster({ seed: 96, latencyMs: 5, spreadMs: 100 }),
  ];
  const races = runs.flatMap(run => run.races);
  const warnings = runs.flatMap(run => run.warnings);
  expect(races, 'members that left while their profile was awaited').not.toEqual([]);
  expect(warnings.filter(line => line.startsWith('Shutting down before learning'))).toEqual([]);
});

it('counts an event as unhandled if the emitter is cut off while its only group starts', async () => {
  const cluster = new NodeCluster(1);
  const emitter = await startServer(cluster);
  await cluster.add(3);
  await cluster.pass(10_000);
  cluster.isolate(emitter.node);
  await startServer(cluster, [['job', 'workers', () => {}]]);
  await cluster.pass(1_000);
  await emitter.emit('job', 1);
  await cluster.outcome(emitter.stop());
  expect(emitter.node.metrics().eventsUnhandled).toBe(1);
});
