import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { announceDelay, assumeSevereShortage } from '../../support/nodes/announce-delay.js';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { startQuotaFleet } from '../../support/nodes/quota-fleet.js';

it('a member that announces a delay gets requests while events flow to it', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 40 } });
  const [server, client] = await cluster.add(2);
  server.onBroadcast(() => {});
  server.serve('echo', async ({ payload }) => payload);
  announceDelay(server, 1);
  assumeSevereShortage(client);
  const replies = [];
  for (let step = 0; step < 100; step++) {
    void client.broadcast(bytes());
    if (step === 40 || step === 60)
      client.request('echo', bytes(step)).then(({ payload }) => replies.push(text(payload)), String);
    await cluster.pass(50, 50);
  }
  expect(replies).toEqual(['40', '60']);
});

it('a member that announces a delay does not hold up repairs between the others', async () => {
  const cluster = new NodeCluster(1);
  const { network } = cluster;
  const delaysMs = [];
  const [swamped, emitter] = await cluster.add(8, (node, index) =>
    node.onBroadcast(payload => index > 1 && delaysMs.push(network.now() - Number(text(payload)))),
  );
  alwaysGossip(emitter);
  announceDelay(swamped, 8);
  network.conditions = () => ({ latencyMs: 1, loss: 0.1 });
  for (let i = 0; i < 500; i++) {
    void emitter.broadcast(bytes(network.now()));
    await cluster.pass(10, 10);
  }
  await cluster.pass(1_000);
  expect(delaysMs).toHaveLength(6 * 500);
  expect(Math.max(...delaysMs)).toBeLessThan(1_000);
});

it('requests go around a replica that is short of CPU', async () => {
  const { cluster, run, emit } = await startQuotaFleet({ seed: 3 });
  const { nodes, network } = cluster;
  for (const node of nodes.slice(0, 3)) node.serve('echo', async ({ payload }) => payload);
  let prompt = 0;
  function call(host) {
    emit(host);
    const at = network.now();
    nodes[3 + (host % 5)].request('echo', bytes()).then(() => (prompt += Number(network.now() - at < 1_000)), String);
  }
  await run(3, undefined, undefined, call);
  await run(1);
  prompt = 0;
  const { events } = await run(40, 0.4, 1, call);
  await run(1, 0.4, 1);
  // A caller loses at most the request with which it finds out.
  expect(events.length - prompt).toBeLessThanOrEqual(5);
});

it('a member that announces a delay gets events that each follow an invalidation', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 200 } });
  const caches = [];
  const [listener, emitter] = await cluster.add(2, node => caches.push(new GwyhCache(node)));
  let received = 0;
  listener.onBroadcast(() => received++);
  announceDelay(listener, 1);
  assumeSevereShortage(emitter);
  await cluster.pass(3_000);
  for (let i = 0; i < 100; i++) {
    void caches[1].invalidate(`row:${i}`);
    void emitter.broadcast(bytes());
    await cluster.pass(100, 50);
  }
  expect(received).toBeGreaterThan(85);
});

async function startServers() {
  const cluster = new NodeCluster(1);
  const [client, ...servers] = await cluster.add(3);
  const calls = [];
  const answers = { isHeld: false };
  for (const node of servers) {
    node.serve('echo', ({ payload }) => {
      calls.push(node);
      return answers.isHeld ? undefined : payload;
    });
  }
  await cluster.pass(1_000);
  return { cluster, client, servers, calls, answers };
}

it.each([
  { seconds: 2, members: 2 },
  { seconds: 1, members: 1 },
])(
  'a request with a key avoids a member that announces a delay, until that has caught up: %j',
  async ({ seconds, members }) => {
    const { cluster, client, calls } = await startServers();
    await cluster.outcome(client.request('echo', bytes(), { key: 'a' }));
    announceDelay(calls[0], seconds);
    await cluster.pass(3_000);
    await cluster.outcome(client.request('echo', bytes(), { key: 'a' }));
    expect(new Set(calls).size).toBe(members);
  },
);

it.each([
  { swamped: 1, runs: 2 },
  { swamped: 2, runs: 1 },
])('an idempotent request is repeated only at a member that announces no delay: %j', async ({ swamped, runs }) => {
  const { cluster, client, servers, calls, answers } = await startServers();
  const other = () => servers.find(node => node !== calls[0]);
  answers.isHeld = true;
  client.request('echo', bytes(), { idempotent: true, timeoutMs: 20_000 }).catch(String);
  await cluster.pass(100);
  if (swamped === 2) announceDelay(other(), 8);
  await cluster.pass(3_000);
  announceDelay(calls[0], 8);
  await cluster.pass(3_000);
  expect([calls.length, new Set(calls).size]).toEqual([runs, runs]);
});

it('all idempotent requests at a member that is swamped for the first time are repeated', async () => {
  const { cluster, client, calls, answers } = await startServers();
  answers.isHeld = true;
  for (let i = 0; i < 60; i++) client.request('echo', bytes(), { idempotent: true, timeoutMs: 20_000 }).catch(String);
  await cluster.pass(3_000);
  announceDelay(calls[0], 8);
  await cluster.pass(3_000);
  expect(calls).toHaveLength(60 + 30);
});

it('a key keeps its member while all announce a delay, the caller too', async () => {
  const { cluster, client, calls } = await startServers();
  client.serve('echo', ({ payload }) => {
    calls.push(client);
    return payload;
  });
  async function ownersOfKeys() {
    for (const key of 'abcdefgh') await cluster.outcome(client.request('echo', bytes(), { key }));
    return calls.splice(0).map(({ id }) => id);
  }
  const owners = await ownersOfKeys();
  for (const node of cluster.nodes) announceDelay(node, 8);
  await cluster.pass(3_000);
  expect(await ownersOfKeys()).toEqual(owners);
});

it.each([
  { evidence: 'none', isDown: false },
  { evidence: 'a closed port', isDown: true },
  { evidence: 'a successor', isDown: true },
])(
  'a crashed member that had announced a delay is down within 10 s only on evidence: %j',
  async ({ evidence, isDown }) => {
    const cluster = new NodeCluster(1);
    const [first, , , victim] = await cluster.add(4);
    const { endpoint } = cluster.instances[3];
    announceDelay(victim, 30);
    await cluster.pass(3_000);
    cluster.instances[3].crash();
    if (evidence === 'a closed port') for (const each of cluster.instances.slice(0, 3)) each.reportClosedPort(endpoint);
    if (evidence === 'a successor') await cluster.start({ bind: `${endpoint.address}:${endpoint.port}` });
    await cluster.pass(10_000);
    expect(first.members().some(({ id }) => id === victim.id)).toBe(!isDown);
  },
);

it.each([{ hasAnswered: true }, { hasAnswered: false }])(
  'after a false report of a closed port, a member that announces a delay is excused once it has answered: %j',
  async ({ hasAnswered }) => {
    const cluster = new NodeCluster(1);
    const [first, , , slow] = await cluster.add(4);
    announceDelay(slow, 30);
    await cluster.pass(3_000);
    for (const each of cluster.instances.slice(0, 3)) each.reportClosedPort(cluster.instances[3].endpoint);
    if (hasAnswered) await cluster.pass(1_000);
    cluster.instances[3].stall();
    await cluster.pass(12_000);
    expect(first.members().some(({ id }) => id === slow.id)).toBe(hasAnswered);
  },
);

it.each([
  { swamped: 'member', isChecked: true },
  { swamped: 'caller', isChecked: false },
])('the port of a silent member is checked unless the caller is swamped: %j', async ({ swamped, isChecked }) => {
  const cluster = new NodeCluster(1);
  const caller = cluster.createInstance({});
  let checks = 0;
  const { bind } = caller.network;
  caller.network.bind = async (...args) => Object.assign(await bind(...args), { checkPort: () => checks++ });
  await caller.node.start();
  const [member] = await cluster.add(1, node => node.serve('echo', ({ payload }) => payload));
  await cluster.outcome(caller.node.request('echo', bytes()));
  announceDelay(swamped === 'member' ? member : caller.node, 2);
  await cluster.pass(3_000);
  cluster.instances[1].crash();
  await cluster.pass(2_500);
  expect(checks > 0).toBe(isChecked);
});
