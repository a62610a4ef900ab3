import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { VERSIONS } from '../installations.mjs';
import { checkInvalidation, dropsAllEntries, INVALIDATIONS } from './cache.mjs';
import { EventTraffic, SERVICES } from './event-traffic.mjs';
import { checkSend, checkSendAll, echo } from './requests.mjs';

/**
 * Each service has an old and a new member, and takes part in different traffic. In a ring, what a member wants has to
 * pass members that do not want it.
 */
export async function services(cluster) {
  const specs = [
    { ...SERVICES.orders, cache: false },
    { ...SERVICES.stock, serves: false },
    { handlers: {}, cache: false, serves: false },
  ];
  const nodes = await cluster.add(...specs.flatMap(spec => VERSIONS.map(version => ({ version, ...spec }))));
  const [orders, stock] = [nodes.slice(0, 2), nodes.slice(2, 4)];
  const events = new EventTraffic(cluster);
  await events.add(nodes);

  for (const caller of nodes) {
    await eventually(() => checkSendAll(caller, orders, echo('objects')));
    for (const { id: member } of orders)
      assert.equal((await checkSend(cluster, caller, echo('fewSegments'), { member })).id, member);
  }
  for (const [writer, reader] of [stock, stock.toReversed()]) {
    for (const invalidation of INVALIDATIONS.filter(each => !dropsAllEntries(each) && !each.confirm))
      await checkInvalidation(cluster, writer, [reader], invalidation);
  }
  const ids = orders.map(({ id }) => id).sort();
  for (const gateway of orders) {
    for (const [kind, answers] of Object.entries(await gateway.call('askGateways')))
      assert.deepEqual(answers.sort(), ids, `${gateway.name} did not reach all ${kind}`);
  }

  // Only the newcomer handles this pattern, so nothing reaches it by way of another member's interest.
  for (const version of VERSIONS) {
    const pattern = `audit.${version.replaceAll('.', '')}`;
    const [newcomer] = await cluster.add({ ...specs[2], version, handlers: { [pattern]: false } });
    for (const node of nodes) await node.call('emitTo', pattern, `${node.name}/${pattern}/0`);
    await newcomer.receives(nodes.map(({ name }) => `${name}/${pattern}/0`));
  }
  return events.stop();
}
