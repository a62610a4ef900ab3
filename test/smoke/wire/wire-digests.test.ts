import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { REJECT_AFTER_MS } from '../../../lib/engine/crypto/session-limits.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { startQuotaFleet } from '../../support/nodes/quota-fleet.js';
import { addHost, createSwitch, joinAll, upTo } from '../../simulation/direct/switch.js';
import { startServer } from '../../simulation/groups/servers.js';

/** Broadcasts from the first node, and waits until all others have received everything. */
function deliver(cluster: VirtualCluster, count: number, bytes = 100): void {
  const [sender, ...others] = cluster.nodes.filter(each => each.isRunning);
  const expected = others.map(each => each.arrivals.length + count);
  for (let i = 0; i < count; i++) {
    while (sender.broadcast(new Uint8Array(bytes).fill(i)) === 'queue_full') cluster.advance(20);
    cluster.advance(20);
  }
  cluster.advance(5_000);
  expect(others.map(each => each.arrivals.length)).toEqual(expected);
}

const SCENARIOS: Record<string, (cluster: VirtualCluster) => void> = {
  'join and leave'(cluster) {
    for (let i = 0; i < 6; i++) cluster.add({ subscriptions: 2 });
    cluster.advance(3_000);
    deliver(cluster, 2);
    cluster.nodes[1].leave();
  },
  loss(cluster) {
    cluster.network.conditions = () => ({ latencyMs: 10, jitterMs: 5, loss: 0.1 });
    deliver(cluster, 80);
    cluster.advance(10_000);
    deliver(cluster, 2);
  },
  'large message'(cluster) {
    cluster.network.conditions = () => ({ latencyMs: 10, loss: 0.02 });
    deliver(cluster, 2, 150_000);
  },
  'cut and reunion'(cluster) {
    cluster.network.partition(cluster.nodes.slice(0, 2).map(each => each.endpoint.address));
    cluster.nodes[0].broadcast(new Uint8Array(10));
    cluster.advance(20_000);
    cluster.network.heal();
    cluster.advance(10_000);
  },
  'crash and restart'(cluster) {
    cluster.nodes[2].kill();
    cluster.advance(10_000);
    cluster.restart(cluster.nodes[2]);
    cluster.advance(3_000);
  },
  'stall and address change'(cluster) {
    cluster.nodes[1].pause();
    cluster.advance(3_500);
    cluster.nodes[1].resume();
    cluster.nodes[2].move({ address: cluster.network.newAddress(), port: 6969 });
    cluster.advance(8_000);
  },
  rekey(cluster) {
    cluster.advance(REJECT_AFTER_MS);
    for (const each of cluster.nodes) {
      each.engine.setKeyring(each.now, Keyring.derive('virtual', [new Uint8Array(32).fill(8)]));
      each.afterInput();
    }
    cluster.advance(16_000);
  },
};

function hashDatagrams(network) {
  const hash = createHash('sha256');
  network.onDatagram = (from, to, datagram) => {
    hash.update(`${network.now().toFixed(3)} ${from.address} ${to.address} `).update(datagram);
  };
  return () => `${network.counts.sent} datagrams, ${hash.digest('hex').slice(0, 32)}`;
}

// A refactoring keeps these digests. After a deliberate change of behaviour, run `npm test -- wire-digests --update`.
describe('the time, addresses and bytes of every datagram', () => {
  it.each(Object.keys(SCENARIOS))('%s', name => {
    const cluster = new VirtualCluster({ seed: 1, conditions: { latencyMs: 5, jitterMs: 1 }, checkEvery: 50 });
    const digest = hashDatagrams(cluster.network);
    for (let i = 0; i < 5; i++) cluster.add();
    cluster.join();
    SCENARIOS[name](cluster);
    deliver(cluster, 1);
    expect(digest()).toMatchSnapshot();
  });
});

describe('every datagram of whole nodes', () => {
  it.each([
    ['direct events', undefined, false],
    ['a queue group', 'workers', false],
    ['closing after direct events', undefined, true],
    ['closing after group events', 'workers', true],
  ])('%s', async (_name, queue, closes) => {
    const hosts = createSwitch(1, 2);
    const digest = hashDatagrams(hosts.network);
    const add = handlers => addHost(hosts, handlers, { service: 'app', server: { queue }, mbit: 20 });
    const [emitter, ...listeners] = [await add({}), await add({ 'job.*': null }), await add({ 'job.*': null })];
    await joinAll(hosts);
    for (const id of upTo(60)) {
      void emitter.emit(`job.${id % 2}`, id, [10, 10, 10, 2_000, 30_000][id % 5]);
      if (id % 20 === 0) await hosts.pass(300);
    }
    if (closes) emitter.close();
    await hosts.pass(4_000, 10);
    expect(listeners.flatMap(({ got }) => got)).toHaveLength(queue ? 60 : 120);
    expect(digest()).toMatchSnapshot();
  });
});

const keyed = id => new GwyhRecordBuilder(id).setKey(id % 4).build();
const emitEach = (client, pattern, record = id => id) => upTo(20).map(id => client.emit(pattern, record(id)));
const ask = ({ node }) => Promise.all(upTo(20).map(id => node.request('ask', Buffer.alloc(300 * id))));

describe('every datagram of an emitter and two replicas', () => {
  it.each([
    ['keys', 20, ({ emitter }) => emitEach(emitter.client, 'job', keyed)],
    ['retries', 40, ({ emitter }) => emitEach(emitter.client, 'flaky')],
    [
      'a hand-over of keys and retries',
      60,
      async ({ cluster, emitter }) => {
        emitEach(emitter.client, 'job', keyed);
        emitEach(emitter.client, 'flaky');
        await cluster.pass(50);
        void emitter.node.close();
      },
    ],
    [
      'service clients',
      80,
      ({ emitter: { client } }) => {
        emitEach(client.forService('billing'), 'plain');
        emitEach(client.forService('billing'), 'job');
        emitEach(client.forService('billing', { confirm: true }), 'job');
      },
    ],
    ['requests', 20, ({ emitter }) => void ask(emitter)],
    [
      'relays',
      60,
      ({ cluster, emitter }) => {
        cluster.cut(cluster.instances[0], cluster.instances[1]);
        emitEach(emitter.client, 'plain');
        void ask(emitter);
      },
    ],
  ])('%s', async (_name, expectedRuns, act) => {
    const cluster = Object.assign(new NodeCluster(1, { conditions: { latencyMs: 2 } }), { stepMs: 10 });
    const digest = hashDatagrams(cluster.network);
    let runs = 0;
    const work = () => cluster.sleep(20).then(() => Buffer.alloc(++runs));
    const failOnce = (_, context) => work().then(() => context.getAttempt() > 1 || Promise.reject(new Error('No.')));
    const handlers = [
      ['job', 'workers', work, { concurrency: 2 }],
      ['flaky', 'workers', failOnce, { attempts: 2 }],
      ['plain', undefined, work],
    ];
    const emitter = await startServer(cluster);
    for (const _ of upTo(2)) {
      const { node } = await startServer(cluster, handlers, { service: 'billing' });
      node.serve('ask', request => void work().then(reply => request.end(reply)));
    }
    await cluster.pass(3_000, 100);
    await act({ cluster, emitter });
    await cluster.pass(3_000);
    expect(runs).toBe(expectedRuns);
    expect(digest()).toMatchSnapshot();
  });
});

it('every datagram of invalidations, and of preambles to members with and without a cache', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 2 } });
  const digest = hashDatagrams(cluster.network);
  const nodes = await cluster.add(3, node => node.serve('ask', request => request.end()));
  const [writer, reader] = nodes.slice(0, 2).map(node => new GwyhCache(node));
  await cluster.pass(500);
  for (const id of upTo(42)) await reader.wrap(`price:${id}`, () => id, { tags: [`product:${id}`] });
  for (const id of upTo(40)) void writer.invalidate(`price:${id}`);
  void writer.invalidateTag('product:40');
  await cluster.outcome(nodes[0].requestAll('ask', Buffer.alloc(1)));
  await cluster.pass(500);
  expect(reader.stats()).toMatchObject({ entries: 1, flushes: 0 });
  expect(digest()).toMatchSnapshot();
});

it('every datagram in a shortage of CPU, with a cut path and a crash', async () => {
  const { cluster, run } = await startQuotaFleet({ replicas: 6 });
  const { instances } = cluster;
  const digest = hashDatagrams(cluster.network);
  await run(20, 0.15, 4);
  cluster.cut(instances[0], instances[1]);
  instances[2].crash();
  await run(20, 0.15, 4);
  await run(10);
  expect(digest()).toMatchSnapshot();
});
