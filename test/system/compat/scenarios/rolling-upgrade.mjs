import assert from 'node:assert/strict';
import { CURRENT, RELEASE } from '../installations.mjs';
import { emitBurst } from './burst.mjs';
import { CallTraffic } from './call-traffic.mjs';
import { EventTraffic, SERVICES } from './event-traffic.mjs';
import { RoamingClient } from './roaming-client.mjs';

/** In this order, each service is upgraded once in each of the two ways below. */
const SPECS = Object.values(SERVICES).flatMap(service =>
  ['east', 'west'].map(zone => ({ ...service, zone, cacheOptions: { namespace: 'shop' } })),
);

/**
 * Replaces four old nodes one by one while all emit, call each other and invalidate caches. A node must handle every
 * event emitted between the time it has joined and the time its shutdown is scheduled, including the last events of
 * nodes that leave. They form two services with different patterns and queue groups. One has socket.io gateways,
 * between which a client moves.
 *
 * With `isRolledBack`, the old release then replaces the new nodes again. Halfway through each direction, a node
 * stops during a burst.
 */
export async function rollingUpgrade(cluster, { isRolledBack = false } = {}) {
  const events = new EventTraffic(cluster);
  const calls = new CallTraffic(cluster);
  const client = new RoamingClient(cluster);

  async function join(...specs) {
    const added = await cluster.add(...specs);
    await Promise.all([events.add(added), calls.add(added)]);
    return added;
  }

  async function stop(node, { hasBurst }) {
    const { gateway } = node.options;
    if (gateway) await client.moveTo(node);
    await events.check(node);
    await calls.remove(node);
    const checkBurst = hasBurst ? await emitBurst(cluster, node) : undefined;
    await cluster.stop(node);
    if (gateway) await client.moveTo(cluster.running.find(({ options }) => options.gateway));
    await checkBurst?.();
  }

  try {
    const nodes = await join(...SPECS.map(spec => ({ ...spec, version: RELEASE })));
    await client.connect(nodes[0]);
    const directions = [[RELEASE, CURRENT], ...(isRolledBack ? [[CURRENT, RELEASE]] : [])];
    for (const [from, to] of directions) {
      for (const [i, old] of nodes.entries()) {
        const replacement = { ...SPECS[i], version: to };
        // Alternates between a restart on the same port and a replacement that starts first, as in Kubernetes.
        const isRestart = i % 2 === 0;
        if (!isRestart) [nodes[i]] = await join(replacement);
        await stop(old, { hasBurst: isRolledBack && i === 1 });
        if (isRestart) [nodes[i]] = await join({ ...replacement, bind: old.address });
        if (replacement.gateway) await client.moveTo(nodes[i]);
      }
      for (const way of ['fetch', 'handover'])
        assert.ok(client.moves.includes(`${way} from ${from} to ${to}`), `no session moved to ${to} by ${way}`);
    }
    await cluster.converged();
    const answered = await calls.stop();
    return [await events.stop(), ...answered, await client.check()].join(', ');
  } finally {
    client.close();
  }
}
