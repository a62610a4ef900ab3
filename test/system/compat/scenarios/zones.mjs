import assert from 'node:assert/strict';
import { CURRENT, RELEASE } from '../installations.mjs';

const ZONES = ['east', 'west', 'north'];

/** The old nodes are few, so that their neighbours may hold only markers of the events that they ask for. */
export async function zones(cluster) {
  const nodes = await cluster.add(
    ...ZONES.flatMap(zone => Array.from({ length: 3 }, () => ({ version: CURRENT, zone }))),
    ...ZONES.map(zone => ({ version: RELEASE, zone })),
  );
  const expected = new Map(nodes.map(node => [node, []]));
  for (const sender of nodes) {
    for (const zone of [...ZONES, undefined]) {
      for (const payload of ['objects', 'large']) {
        const id = `${sender.name}/${payload}/${zone ?? 'all'}`;
        await sender.call('emitAtOnce', [id], payload, zone && [zone]);
        for (const receiver of cluster.others(sender))
          if ((zone ?? receiver.zone) === receiver.zone) expected.get(receiver).push(id);
      }
      // All large events at once would overload a small machine, and the slowest process would be left behind.
      for (const [receiver, ids] of expected) await receiver.receives(ids);
    }
  }
  await cluster.stopAndCheck();
  for (const [{ name, received }, ids] of expected)
    assert.equal(received.size, ids.length, `${name} handled events that were not meant for it`);
  return `${[...expected.values()].flat().length} deliveries`;
}
