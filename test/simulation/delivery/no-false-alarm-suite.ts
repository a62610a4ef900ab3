import { describe, expect, it } from 'vitest';
import {
  createDeployment,
  emitEvents,
  startInstances,
  undeliveredBy,
  unhandledIn,
} from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** One busy origin, and all others in turn. */
async function traffic(deployment: NodeCluster, ms: number) {
  for (let step = 0; step < ms / 100; step++) {
    const awake = deployment.running.filter(instance => !instance.isStalled);
    emitEvents(deployment, awake[0], 2);
    if (step % 5 === 0) emitEvents(deployment, awake[(step / 5) % awake.length], 1, step % 50 === 0 ? 8_000 : 40);
    await deployment.pass(100);
  }
}

const SCENARIOS = {
  async joins(deployment: NodeCluster) {
    // Long enough for the first events to leave the repair caches.
    await traffic(deployment, 5_000);
    await deployment.pass(45_000);
    for (const count of [1, 12]) {
      await traffic(deployment, 1_000);
      for (let i = 0; i < count; i++) await deployment.start();
      await traffic(deployment, 6_000);
    }
  },
  async 'a rolling restart'(deployment: NodeCluster) {
    await traffic(deployment, 3_000);
    await deployment.pass(45_000);
    for (const old of deployment.running.toReversed()) {
      const { node } = await deployment.start();
      while (!node.isReady) await traffic(deployment, 500);
      emitEvents(deployment, old);
      old.close();
      await traffic(deployment, 500);
    }
  },
  async 'steady traffic and a burst'(deployment: NodeCluster) {
    await traffic(deployment, 10_000);
    emitEvents(deployment, deployment.running[1], 2_000);
    await traffic(deployment, 10_000);
  },
  async 'cuts of 3 s and 15 s'(deployment: NodeCluster, seed: number) {
    const hosts = deployment.running.map(({ host }) => host);
    for (const ms of [3_000, 15_000]) {
      await traffic(deployment, 3_000);
      deployment.network.partition(hosts.slice(0, 1 + (seed % (hosts.length - 1))));
      await traffic(deployment, ms);
      deployment.network.heal();
    }
    await traffic(deployment, 5_000);
  },
  async 'a stall of 15 s'(deployment: NodeCluster) {
    await traffic(deployment, 3_000);
    deployment.running[1].stall();
    await traffic(deployment, 15_000);
    deployment.running[1].resume();
  },
};

/**
 * With packet loss, an emitter can take a cut for a full link, or need over 9 s to catch up afterwards. It then warns of
 * events that are indeed late. This share of the seeds may end so.
 */
const WARNED_SHARE = 0.04;

/** The search draws so many seeds at a time. One of them may end so, although that exceeds the share. */
const SEARCH_BATCH = 10;

/** Whether the instance handled an event of that origin over 15 s after its emit. */
function wasLate({ events }, { handledAt }, { reason, origin }) {
  const ofOrigin = events.filter(event => event.origin.node.id === origin?.id);
  return reason === 'delayed' && ofOrigin.some(event => handledAt.get(event.number) > event.at + 15_000);
}

/** Lost handshakes can keep the first instances apart for over 5 s. They must then report that, as soon as they have joined. */
function isLateJoin({ reason, origin, at }, formedAt: number) {
  return formedAt > 5_000 && reason === 'lost' && origin === undefined && at < formedAt + 1_000;
}

export function testNoFalseAlarm(seeds: number[]) {
  let spareWarnings = Math.max(Math.floor(WARNED_SHARE * seeds.length), seeds.length >= SEARCH_BATCH ? 1 : 0);
  describe.each(Object.keys(SCENARIOS))('%s', name => {
    it.each(seeds)('everything is handled and nothing is reported, seed %i', async seed => {
      const deployment = createDeployment(seed, { loss: seed % 2 === 0 ? 0.1 : 0, jitterMs: 2 });
      await startInstances(deployment, [20, 2, 3, 12, 6][seed % 5]);
      const formedAt = deployment.network.now();
      await SCENARIOS[name](deployment, seed);
      await deployment.pass(70_000);
      expect(deployment.events.length).toBeGreaterThan(50);
      const mayWarn = name.startsWith('cuts') && seed % 2 === 0 && spareWarnings > 0;
      if (mayWarn && deployment.missed.length > 0) spareWarnings--;
      const falseAlarmsOf = instance =>
        instance.missed
          .filter(alarm => !isLateJoin(alarm, formedAt))
          .filter(alarm => !mayWarn || !wasLate(deployment, instance, alarm));
      expect(deployment.instances.flatMap(falseAlarmsOf)).toEqual([]);
      expect(unhandledIn(deployment)).toEqual([]);
      expect(
        deployment.instances.filter(each => undeliveredBy(each) + each.duplicates > 0).map(({ host }) => host),
      ).toEqual([]);
    });
  });
}
