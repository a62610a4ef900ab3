import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT } from '../installations.mjs';

const PAYLOAD = 'fewSegments';

/** A group runs a current emitter's event once and an older one's everywhere. Older receivers see no difference. */
export async function queueGroups(cluster, releases) {
  const old = await cluster.add(...releases.map(version => ({ version })));
  const member = { version: CURRENT, queue: 'workers' };
  const [emitter, ...members] = await cluster.add({ version: CURRENT }, member, member);
  const ids = Array.from({ length: 20 }, (_, i) => `routed/${i}`);
  await emitter.call('emitAtOnce', ids, PAYLOAD);
  for (const instance of old) {
    await instance.receives(ids);
    for (const id of ids) assert.deepEqual(instance.received.get(id).headers, { id });
  }
  for (const instance of old) {
    await instance.call('emit', instance.name, PAYLOAD);
    for (const each of members) await each.receives([instance.name]);
  }
  await eventually(async () => {
    const { groupEventsSent, groupEventsPending, groupEventsLost } = await emitter.call('metrics');
    assert.deepEqual([groupEventsSent, groupEventsPending, groupEventsLost], [ids.length, 0, 0]);
    for (const id of ids) assert.equal(members.filter(({ received }) => received.has(id)).length, 1, id);
  });
  return `${ids.length} events once in the group, ${old.length} older ones on each member`;
}
