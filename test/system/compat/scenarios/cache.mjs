import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT, runCommand, VERSIONS } from '../installations.mjs';

/** The `kind` names an entry of app/cache.mjs. */
export const INVALIDATIONS = [
  ...['key', 'hashedKey', 'tag', 'namespace', 'everything'].flatMap(kind => [{ kind }, { kind, confirm: true }]),
  { kind: 'keyvDelete' },
  ...['Delete', 'HashedDelete', 'Set', 'Clear'].map(way => ({ kind: `keyvNamespaced${way}` })),
];

export const dropsAllEntries = ({ kind }) => kind === 'everything' || kind === 'keyvNamespacedClear';

let entryCount = 0;

/** Caches an entry on the readers, and checks that the writer's invalidation drops that entry and no other. */
export async function checkInvalidation(cluster, writer, readers, { kind, confirm }) {
  const [id, bystander] = [`entry/${entryCount++}`, `entry/${entryCount++}`];
  const expectAll = async (entry, expected, problem) => {
    for (const reader of readers) {
      const message = `${reader.name} ${problem} (${kind}${confirm ? ', confirmed' : ''}, written by ${writer.name})`;
      assert.equal(await reader.call('has', kind, entry), expected, message);
    }
  };
  for (const reader of readers) for (const entry of [id, bystander]) await reader.call('fill', kind, entry);
  await expectAll(id, true, 'did not cache the entry');
  // Keyv's set() is broadcast, and its digest must leave equal values in place.
  if (kind.startsWith('keyv')) await writer.call('fill', kind, bystander);

  const unconfirmed = await writer.call('invalidate', kind, id, { confirm });
  const silent = cluster.all.filter(node => unconfirmed.includes(node.id) && !node.isStopping);
  assert.deepEqual(
    silent.map(({ name }) => name),
    [],
    `members did not confirm to ${writer.name}`,
  );
  const expectDropped = () => expectAll(id, false, 'kept the entry');
  await (confirm ? expectDropped() : eventually(expectDropped));
  // A cache flushes when it cannot read a message, which would otherwise pass for the invalidation.
  if (!dropsAllEntries({ kind })) await expectAll(bystander, true, 'dropped another entry');
  else {
    // The broadcast may follow the confirmation and clear the next check's entries, so wait for an event behind it.
    await writer.call('emit', id, 'null');
    for (const reader of readers) await reader.receives([id]);
  }
}

/** Each version drops what another invalidates. */
export async function cache(cluster) {
  // Otherwise every entry that is loaded after a clear() would expire for a recheck.
  const cacheOptions = { commitLagMs: 0 };
  const nodes = await cluster.add(...VERSIONS.map(version => ({ version, cacheOptions })));
  for (const writer of nodes) {
    for (const invalidation of INVALIDATIONS)
      await checkInvalidation(cluster, writer, cluster.others(writer), invalidation);
  }
  await checkCommands(cluster, nodes);
  await checkState(cluster, nodes);
  return `${nodes.length * INVALIDATIONS.length} invalidations`;
}

/** The releases share no state, but neither serves a value that the other has replaced. */
async function checkState(cluster, nodes) {
  const [old, current] = nodes;
  await current.call('setState', 'k', 'first');
  const [replica] = await cluster.add({ version: CURRENT });
  const expectValues = expected =>
    eventually(async () =>
      assert.deepEqual(await Promise.all([old, current, replica].map(node => node.call('getState', 'k'))), expected),
    );
  await expectValues([null, 'first', 'first']);
  await old.call('setState', 'k', 'second');
  await expectValues(['second', null, null]);
  await replica.call('setState', 'k', 'third');
  await expectValues([null, 'third', 'third']);
}

/** The command line drops a key in both caches of both versions. */
async function checkCommands(cluster, nodes) {
  const variables = { GWYH_KEYS: cluster.options.keys.join(), GWYH_PEERS: nodes[0].address, GWYH_BIND: '127.0.0.1:0' };
  const run = async (...parameters) =>
    JSON.parse(await runCommand(CURRENT, ['cache', ...parameters, '--json'], variables));
  const key = 'by hand'.padEnd(300, '.');
  const entries = ['hashedKey', 'keyvDelete'].flatMap(kind => [key, 'bystander'].map(id => [kind, id]));
  for (const node of nodes) for (const entry of entries) await node.call('fill', ...entry);
  const [stats, found] = await Promise.all([run('stats'), run('find', key)]);
  const expected = new Map(nodes.map(({ id }) => [id, 'ok']));
  for (const rows of [stats, found.instances])
    assert.deepEqual(new Map(rows.map(row => [row.id, row.answer])), expected);
  const { confirmed, held } = await run('invalidate', key);
  assert.deepEqual([confirmed, held], [nodes.length, nodes.length]);
  for (const node of nodes) {
    for (const [kind, id] of entries)
      assert.equal(await node.call('has', kind, id), id !== key, `${node.name}, ${kind}`);
  }
}
