import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { ClusterMonitor } from '../../../lib/dashboard/cluster-monitor.js';
import { GWYH_VISITOR, GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';
import { labNode, limitRate } from '../../support/nodes/request-lab.js';

/** A gateway that sends 40 requests a second to three replicas of `users`, and a dashboard with an open page. */
async function startShop(zones = ['a', 'a', 'a']) {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const members = [];
  for (const options of [
    { service: 'gateway', zone: 'a', serves: false },
    ...zones.map(zone => ({ service: 'users', zone })),
    { zone: GWYH_VISITOR, observer: true, serves: false },
  ]) {
    members.push(labNode(cluster, options));
    await members.at(-1).node.start();
  }
  await cluster.converge();
  const [gateway, ...users] = members.slice(0, -1);
  const monitor = new ClusterMonitor(members.at(-1).node, () => ({}));
  const run = async (seconds, { isOpen = true, also = () => {} } = {}) => {
    for (let i = 0; i < 40 * seconds; i++) {
      gateway.node.request('job', bytes(), { timeoutMs: 2_000 }).catch(() => {});
      if (isOpen && i % 20 === 0) monitor.snapshot();
      also(i);
      await network.run(25);
    }
    return monitor.snapshot();
  };
  return { cluster, network, gateway, users, monitor, run };
}

const problemsOf = ({ services }) =>
  services.flatMap(({ replicas }) => replicas.flatMap(({ id, problem }) => (problem ? [[id, problem.text]] : [])));

it('shows calls between services, and reports an idle zone as healthy', async () => {
  const { run } = await startShop(['a', 'a', 'b']);
  const { services, flows } = await run(5);
  expect(services).toMatchObject([
    { name: 'gateway', side: 'sent', healthy: 1, problems: [] },
    { name: 'users', side: 'handled', healthy: 3, problems: [], handled: { perSecond: expect.closeTo(40, 0) } },
  ]);
  const figures = { perSecond: expect.closeTo(40, 0), errorRatio: 0 };
  expect(flows).toMatchObject([{ from: 'gateway', to: 'users', kind: 'request', patterns: ['job'], figures }]);
});

it.each([
  ['has a slow handler', 'slow', ({ victim }) => (victim.handlerMs = () => 300)],
  ['is stuck', 'slow', ({ victim }) => (victim.handle = () => {})],
  ['fails', 'failing', ({ victim }) => (victim.handle = request => request.fail('no'))],
  ['is killed', 'down', ({ victim }) => victim.kill()],
  ['is frozen', 'down', ({ victim }) => victim.freeze(60_000)],
  [
    'is cut off from its caller without a relay',
    'unreachable',
    ({ network, victim, gateway }) => {
      disableRelays();
      network.block(gateway.node.address, victim.node.address);
    },
  ],
  [
    'has a slow path',
    'slow',
    ({ network, victim }) =>
      (network.conditions = ({ address }) => ({ latencyMs: address === victim.node.address.address ? 200 : 1 })),
  ],
])('a replica that %s is shown first, as %s', async (_, problem, breakReplica) => {
  const { network, gateway, users, run } = await startShop();
  const victim = users[1];
  await run(2);
  breakReplica({ network, victim, gateway });
  const snapshot = await run(15);
  expect(problemsOf(snapshot)).toEqual([[victim.node.id, problem]]);
  expect(snapshot.services[0]).toMatchObject({ name: 'users', healthy: 2, replicas: [{ id: victim.node.id }, {}, {}] });
  const avoided = problem === 'down' ? [] : [{ id: victim.node.id, service: 'users', reason: problem }];
  expect(gateway.node.statistics().avoided).toMatchObject(avoided);
});

it('a replica is healthy again after it has recovered, and one slow request does not count', async () => {
  const { users, run } = await startShop();
  users[0].handlerMs = () => 300;
  expect(problemsOf(await run(8))).toHaveLength(1);
  users[0].handlerMs = () => (users[0].runs % 20 === 0 ? 300 : 0);
  await run(12);
  for (let i = 0; i < 10; i++) expect(problemsOf(await run(0.5))).toEqual([]);
});

it('a restart on the same host replaces one dead replica', async () => {
  const { cluster, users, run } = await startShop();
  for (const { node } of users) node.setTags({ name: 'host' });
  await run(2);
  for (const each of users.slice(1)) each.kill();
  await run(10);
  await labNode(cluster, {
    service: 'users',
    tags: { name: 'host' },
    peers: users[0].node.toJSON().address,
  }).node.start();
  expect((await run(5)).services[0]).toMatchObject({ healthy: 2, problems: [{ text: '1 down' }] });
});

it('names a pattern that no member serves', async () => {
  const { gateway, run } = await startShop();
  const also = i => i % 20 === 0 && gateway.node.request('jbo', bytes(), { timeoutMs: 500 }).catch(() => {});
  const { services } = await run(5, { also });
  expect(services[0]).toMatchObject({ name: 'gateway', problems: [{ level: 'fail', text: 'no member for jbo' }] });
});

it('keeps its figures while large replies fill the links', async () => {
  const { network, gateway, users, run } = await startShop();
  for (const { node } of users) node.serve('export', () => Buffer.alloc(200_000));
  limitRate(network, 2e6);
  const also = i => i % 10 === 0 && gateway.node.request('export', bytes()).catch(() => {});
  const { services, members } = await run(10, { also });
  expect(members.filter(({ problem }) => problem)).toEqual([]);
  const job = services.find(({ name }) => name === 'users').patterns.find(({ pattern }) => pattern === 'job');
  expect(Math.abs(job.figures.perSecond - 40)).toBeLessThan(4);
});

it('draws events to the services with a matching handler, and reports bytes by zone', async () => {
  const { gateway, users, run } = await startShop(['a', 'a', 'b']);
  const server = new GwyhServer(users[2].node, { wildcards: true });
  server.addHandler('user.*', async () => {}, true);
  await new Promise(resolve => server.listen(resolve));
  const client = new GwyhClientProxy(gateway.node);
  const also = i => client.emit(i % 4 === 0 ? 'user.seen' : 'other', 1);
  await run(10, { also });
  const before = users[2].node.metrics();
  const { flows, members } = await run(10, { also });
  const figures = { perSecond: expect.closeTo(10, 0) };
  expect(flows.filter(({ kind }) => kind === 'event')).toMatchObject([
    { to: 'users', patterns: ['user.seen'], figures },
  ]);
  const remote = members.find(({ zone }) => zone === 'b');
  const measured = (users[2].node.metrics().bytesSentAcrossZones - before.bytesSentAcrossZones) / 10;
  expect([remote.sameZoneBytes, remote.crossZoneBytes / measured]).toEqual([0, expect.closeTo(1, 0)]);
});

it('does not count its own status requests as traffic across zones', async () => {
  const { run } = await startShop();
  const instances = (await run(5)).members.filter(({ isVisitor }) => !isVisitor);
  expect(instances.map(each => [each.sameZoneBytes > 0, each.crossZoneBytes])).toEqual(Array(4).fill([true, 0]));
});

it('records five minutes in the background, until it is stopped', async () => {
  const { network, gateway, monitor, run } = await startShop();
  monitor.recordInBackground();
  await run(20, { isOpen: false });
  await network.run(200_000);
  const rates = () => monitor.snapshot().services[1].history.map(({ perSecond }) => Math.round(perSecond));
  expect([rates()[2], rates().at(-1)]).toEqual([40, 0]);
  await network.run(120_000);
  expect(new Set(rates())).toEqual(new Set([0]));
  expect(rates().length).toBeLessThanOrEqual(152);
  monitor.stop();
  await network.run(1_000);
  const { requestsServed } = gateway.node.metrics();
  await network.run(20_000);
  expect(gateway.node.metrics().requestsServed).toBe(requestsServed);
});
