import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { GwyhRecord } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { numbers, sorted, startServer } from './servers.js';

const GROUPS = ['mailers', 'auditors'];
const STEP_MS = 100;
const TREE_SIZE = 5_000;

/** Two groups and a few emitters. All instances emit, with mixed sizes and patterns, from their start on. */
class Scenario {
  readonly cluster: NodeCluster;
  readonly random: SeededRandom;
  readonly loss: number;
  readonly instances = [];
  private readonly crashed = new Set<string>();
  private island: string[] = [];

  constructor(seed: number) {
    this.cluster = new NodeCluster(seed);
    this.random = new SeededRandom(seed);
    this.loss = [0, 0.05, 0.15, 0.3][seed % 4];
    this.cluster.network.conditions = () => ({ latencyMs: 2, jitterMs: 3, loss: this.loss });
  }

  get active() {
    return this.instances.filter(({ state }) => state === 'active');
  }

  pick(list) {
    return list[this.random.below(list.length)];
  }

  async add(group?: string) {
    const { cluster } = this;
    const runs = [];
    const handle = ({ from, id }) => {
      if (instance.state !== 'crashed') runs.push({ from, id });
      return id % 5 === 0 ? cluster.sleep(300) : undefined;
    };
    const handlers = group === undefined ? [] : ['user.*', 'order'].map(pattern => [pattern, group, handle]);
    const peers = this.active.map(({ node }) => `${node.address.address}:6969`);
    const instance = { group, runs, emitted: 0, state: 'active', index: this.instances.length };
    // The grace period runs on the real clock, which must not end it on a busy machine.
    Object.assign(instance, await startServer(cluster, handlers, { peers, server: { gracePeriodMs: 600_000 } }));
    this.instances.push(instance);
  }

  async traffic(ms: number) {
    for (let time = 0; time < ms; time += STEP_MS) {
      const emitter = this.pick(this.active);
      for (let burst = this.pick([0, 1, 3]); burst > 0; burst--) {
        const text = 'x'.repeat(this.pick([0, 0, 0, 0, 0, 0, 2_000, 9_000]));
        const pattern = this.pick(['order', 'user.created', 'user.deleted']);
        emitter.client.emit(pattern, { from: emitter.index, id: emitter.emitted++, text });
      }
      await this.run(STEP_MS);
    }
  }

  /** Much cheaper than `network.run()`, which yields after every datagram. */
  async run(ms: number) {
    for (let time = 0; time < ms; time += 20) {
      this.cluster.network.advance(20);
      await setImmediate();
    }
  }

  async untilReady() {
    while (!this.active.every(({ node }) => node.isReady)) await this.traffic(1_000);
  }

  async stop(instance) {
    instance.state = 'stopping';
    void instance.stop().then(() => (instance.state = 'stopped'));
    while (instance.state === 'stopping') await this.traffic(STEP_MS);
  }

  crash(instance) {
    instance.state = 'crashed';
    this.crashed.add(instance.node.address.address);
    this.partition(this.island);
  }

  partition(island: string[]) {
    this.island = island;
    const dead = [...this.crashed].map(address => [address]);
    this.cluster.network.partition(
      ...dead,
      island.filter(address => !this.crashed.has(address)),
    );
  }

  /** Checks each emitter's events against what the members ran. Returns the totals. */
  async verify() {
    const { instances } = this;
    const isIdle = () => this.active.every(({ node }) => node.metrics().groupEventsPending === 0);
    for (let i = 0; i < 120 && (i < 3 || !isIdle()); i++) await this.run(1_000);
    assert.ok(isIdle(), 'Events are still pending.');
    const totals = { emitted: 0, lost: 0, rerouted: 0 };
    for (const { index, emitted, node, state } of instances) {
      const { groupEventsLost: lost, groupEventsRerouted: rerouted } = node.metrics();
      const idsAt = ({ runs }) => runs.filter(({ from }) => from === index).map(({ id }) => id);
      let missing = 0;
      for (const name of GROUPS) {
        const ids = instances.filter(({ group }) => group === name).flatMap(idsAt);
        assert.equal(ids.length, new Set(ids).size, `Events of ${index} ran twice in ${name}.`);
        missing += emitted - ids.length;
      }
      const late = instances.map(idsAt).flatMap(ids => ids.filter((id, i) => id < Math.max(...ids.slice(0, i))));
      // Only an event that was moved away from a failed member can be late.
      assert.ok(late.length <= rerouted, `Events ${late} of ${index} were late, and ${rerouted} moved.`);
      if (state === 'crashed') continue;
      assert.ok(missing <= lost, `${missing} events of ${index} did not run, and it counted ${lost}.`);
      totals.emitted += emitted;
      totals.lost += lost;
      totals.rerouted += rerouted;
    }
    return totals;
  }
}

async function startScenario(seed: number) {
  const scenario = new Scenario(seed);
  for (const group of [undefined, ...GROUPS, ...GROUPS]) await scenario.add(group);
  await scenario.traffic(5_000);
  return scenario;
}

/** Handlers that await emits walk a tree. Its levels go to one group, or alternate between two. */
async function walkTree(seed: number) {
  const scenario = new Scenario(seed);
  const { cluster } = scenario;
  const groups = GROUPS.slice(0, scenario.pick([1, 2]));
  const [fanOut, concurrency] = [scenario.pick([10, 100]), scenario.pick([1, 10, undefined])];
  const result = { ids: [], longestWaitMs: 0, waitedMs: 0, lost: 0 };
  const workers = [];
  for (const group of [...groups, ...groups].slice(0, scenario.pick([2, 3]))) {
    const visit = async ({ id, level }) => {
      for (const child of numbers(fanOut, fanOut * id + 1).filter(each => each < TREE_SIZE)) {
        const since = cluster.network.now();
        await worker.emit(groups[(level + 1) % groups.length], { id: child, level: level + 1 });
        result.longestWaitMs = Math.max(result.longestWaitMs, cluster.network.now() - since);
      }
      result.ids.push(id);
    };
    const worker = await startServer(cluster, [[group, group, visit]], { server: { concurrency } });
    workers.push(worker);
  }
  await scenario.run(5_000);
  await workers[0].emit(groups[0], { id: 0, level: 0 });
  for (let ms = 0; ms < 120_000 && result.ids.length < TREE_SIZE; ms += 100) await scenario.run(100);
  result.waitedMs = Math.max(...workers.map(({ node }) => node.metrics().backpressureMs));
  result.lost = Math.max(...workers.map(({ node }) => node.metrics().groupEventsLost));
  return result;
}

export function testHandlersThatEmit(seeds: number[]) {
  it.each(seeds)('nothing hangs when handlers await their emits, seed %i', async seed => {
    const { ids, longestWaitMs, waitedMs, lost } = await walkTree(seed);
    expect([sorted(ids), lost]).toEqual([numbers(TREE_SIZE), 0]);
    expect(longestWaitMs).toBeLessThanOrEqual(1_500);
    expect(waitedMs).toBeLessThan(10_000);
  });
}

export function testRandomGroups(seeds: number[]) {
  it.each(seeds)('a new emitter keeps the order of events for different zones, seed %i', async seed => {
    const scenario = new Scenario(seed);
    const { cluster } = scenario;
    const zones = ['near', 'far', 'farther'].slice(scenario.pick([0, 1]));
    const runs = zones.map(() => []);
    for (const [i, zone] of zones.entries())
      await startServer(cluster, [['job', 'g', id => runs[i].push(id)]], { zone });
    await scenario.run(5_000);
    const emitter = await startServer(cluster, [], { zone: 'near' });
    for (const id of numbers(40)) {
      emitter.client.emit('job', scenario.pick([id, new GwyhRecord(id, {}, [scenario.pick(zones)])]));
      await scenario.run(scenario.pick([0, 20, 60]));
    }
    for (let ms = 0; ms < 30_000 && runs.flat().length < 40; ms += 100) await scenario.run(100);
    expect(sorted(...runs)).toEqual(numbers(40));
    expect(runs).toEqual(runs.map(ids => sorted(ids)));
  });

  it.each(seeds)('a rolling restart loses, repeats and reorders no group event, seed %i', async seed => {
    const scenario = await startScenario(seed);
    await scenario.untilReady();
    for (const instance of scenario.active.slice(0, 4)) {
      const startsFirst = scenario.pick([true, false]);
      if (startsFirst) await scenario.add(instance.group);
      await scenario.stop(instance);
      if (!startsFirst) await scenario.add(instance.group);
      await scenario.traffic(1_000);
      await scenario.untilReady();
    }
    const { emitted, ...rest } = await scenario.verify();
    expect(emitted).toBeGreaterThan(50);
    expect(rest).toEqual({ lost: 0, rerouted: 0 });
  });

  it.each(seeds)('crashes and partitions repeat no group event and lose none silently, seed %i', async seed => {
    const scenario = await startScenario(seed);
    for (let round = 0; round < 2; round++) {
      const victim = scenario.pick(scenario.active);
      if (scenario.pick([true, false])) {
        scenario.crash(victim);
        await scenario.add(victim.group);
      } else {
        scenario.partition([victim, scenario.pick(scenario.active)].map(({ node }) => node.address.address));
        await scenario.traffic(scenario.pick([2_000, 8_000, 25_000]));
        scenario.partition([]);
      }
      await scenario.traffic(3_000);
    }
    expect((await scenario.verify()).emitted).toBeGreaterThan(30);
  });
}
