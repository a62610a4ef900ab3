import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT } from '../installations.mjs';

/** Requests, tags and channels work across nodes of 0.1.0, which neither handle nor warn of any of it. */
export async function requestsAcrossOldNodes(cluster, [oldest, ...later]) {
  const versions = [CURRENT, ...later];
  const old = await cluster.add(...Array.from({ length: 4 }, () => ({ version: oldest })));
  const current = [];
  // Ids are random, so add nodes until old ones separate the new ones on the ring.
  while (current.length < versions.length || countRunsOfNewNodes(cluster, oldest) < 2) {
    const [node] = await cluster.add({ version: versions[current.length % versions.length] });
    await node.call('serve', { name: node.name });
    current.push(node);
  }
  for (const node of current) {
    await eventually(async () => {
      const { members } = await node.call('status');
      const names = members.flatMap(({ tags }) => tags.name ?? []);
      assert.deepEqual(new Set([node.name, ...names]), new Set(current.map(({ name }) => name)));
    });
    const replies = current.map(({ id }) => [id, id]);
    const refusals = old.map(({ id }) => [id, 'GwyhUnsupportedError']);
    assert.deepEqual(await node.call('requestAll', {}), new Map(replies));
    assert.deepEqual(await node.call('requestAll', { advertised: false }), new Map([...replies, ...refusals]));
    await node.call('broadcastOnChannel');
    for (const other of current) if (other !== node) await other.receives([node.id]);
  }
  for (const node of old) assert.equal((await node.call('metrics')).broadcastsDelivered, 0);
  return `${current.length} new nodes among ${old.length} old ones`;
}

function countRunsOfNewNodes({ running }, oldest) {
  const ring = running.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  return ring.filter(({ version }, i) => version !== oldest && ring.at(i - 1).version === oldest).length;
}
