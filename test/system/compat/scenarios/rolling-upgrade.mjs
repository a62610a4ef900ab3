import { CURRENT, isAtLeast } from '../installations.mjs';
import { emitBurst } from './burst.mjs';
import { CallTraffic } from './call-traffic.mjs';
import { EventTraffic, SERVICES } from './event-traffic.mjs';

/**
 * Replaces four old nodes one by one while all emit. A node must handle every event emitted between the time it has
 * joined and the time its shutdown is scheduled, including the last events of nodes that leave. With `requests`, the
 * nodes also call each other and invalidate caches throughout. From release 0.3.0 on, they form two services with
 * different patterns and queue groups, of which one has a socket.io gateway.
 *
 * With `isRolledBack`, the old release then replaces the new nodes again. Halfway through each direction, a node
 * stops during a burst.
 */
export async function rollingUpgrade(cluster, [release], { isRolledBack = false } = {}) {
  const hasServices = isAtLeast(release, '0.3.0');
  const events = new EventTraffic(cluster, { isOrdered: hasServices });
  const calls = cluster.options.requests ? new CallTraffic(cluster) : undefined;

  async function join(...specs) {
    const added = await cluster.add(...specs);
    await Promise.all([events.add(added), calls?.add(added)]);
    return added;
  }

  const services = hasServices ? Object.values(SERVICES) : [{}, {}];
  // In this order, each service is upgraded once in each of the two ways below.
  const specs = services.flatMap(service => ['east', 'west'].map(zone => ({ ...service, zone })));
  const nodes = await join(...specs.map(spec => ({ ...spec, version: release })));
  for (const version of isRolledBack ? [CURRENT, release] : [CURRENT]) {
    for (const [i, old] of nodes.entries()) {
      const replacement = { ...specs[i], version };
      // Alternates between a restart on the same port and a replacement that starts first, as in Kubernetes.
      const isRestart = i % 2 === 0;
      if (!isRestart) [nodes[i]] = await join(replacement);
      await events.check(old);
      await calls?.remove(old);
      const checkBurst = isRolledBack && i === 1 ? await emitBurst(cluster, old) : undefined;
      await cluster.stop(old);
      await checkBurst?.();
      if (isRestart) [nodes[i]] = await join({ ...replacement, bind: old.address });
    }
  }
  await cluster.converged();
  const summary = (await calls?.stop()) ?? [];
  return [await events.stop(), ...summary].join(', ');
}
