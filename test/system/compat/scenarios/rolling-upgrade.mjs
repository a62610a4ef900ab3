import assert from 'node:assert/strict';
import { trafficData } from '../app/payloads.mjs';
import { eventually } from '../cluster.mjs';
import { CURRENT } from '../installations.mjs';
import { CallTraffic } from './call-traffic.mjs';

/** Events that every node emits between two steps of the upgrade. */
const EVENTS_PER_STEP = 50;

/**
 * Replaces four old nodes one by one while all emit. A node must handle every event emitted between the time it has
 * joined and the time its shutdown is scheduled, including the last events of nodes that leave. With `requests`, the
 * nodes also call each other and invalidate caches throughout.
 */
export async function rollingUpgrade(cluster, [release]) {
  const calls = cluster.options.requests ? new CallTraffic(cluster) : undefined;
  const sentBeforeJoin = new Map();
  let deliveries = 0;

  async function join(...specs) {
    const added = await cluster.add(...specs);
    // Replies follow earlier IPC messages, so this brings the `sent` lists up to date.
    await Promise.all(cluster.running.map(node => node.call('status')));
    for (const node of added) sentBeforeJoin.set(node, new Set(cluster.all.flatMap(({ sent }) => sent)));
    for (const node of added) await node.call('startTraffic', node.name);
    await calls?.add(added);
    await eventually(() =>
      assert.ok(
        added.every(({ sent }) => sent.length >= EVENTS_PER_STEP),
        'traffic has stalled',
      ),
    );
    return added;
  }

  async function checkDeliveries(node) {
    const ids = cluster.all
      .flatMap(other => (other === node ? [] : other.sent))
      .filter(id => !sentBeforeJoin.get(node).has(id));
    assert.ok(ids.length > 0, `no events were emitted for ${node.name}`);
    await node.receives(ids);
    for (const id of ids) assert.ok(node.received.get(id).data.body === trafficData(id), `${id} was corrupted`);
    deliveries += ids.length;
  }

  const oldNodes = await join(...['east', 'east', 'west', 'west'].map(zone => ({ version: release, zone })));
  for (const [i, old] of oldNodes.entries()) {
    // Alternates between a restart on the same port and a replacement that starts first, as in Kubernetes.
    const isRestart = i % 2 === 0;
    if (!isRestart) await join({ version: CURRENT, zone: old.zone });
    await checkDeliveries(old);
    await calls?.remove(old);
    await cluster.stop(old);
    if (isRestart) await join({ version: CURRENT, zone: old.zone, bind: old.address });
  }
  await cluster.converged();
  const summary = await calls?.stop();
  for (const node of cluster.running) await node.call('stopTraffic');
  for (const node of cluster.running) await checkDeliveries(node);
  return [`${deliveries} deliveries`, ...(summary ?? [])].join(', ');
}
