import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT, RELEASE } from '../installations.mjs';

/** Entries of app/cache.mjs. */
const KINDS = ['key', 'hashedKey', 'tag', 'namespace', 'everything'];

/** An instance with `commitLagMs` adds flags to the invalidations of its transactions. */
export async function lateCommits(cluster) {
  const [old, current] = await cluster.add(
    { version: RELEASE },
    { version: CURRENT, cacheOptions: { commitLagMs: '16s' } },
  );
  await checkRechecks(old, current);
  for (const kind of KINDS) {
    await checkTransaction(current, old, kind);
    await checkTransaction(old, current, kind);
  }
  return `2 rechecks and ${2 * KINDS.length} transactions`;
}

/** The confirmation does not overtake the writer's earlier invalidations. */
async function settle(writer) {
  assert.deepEqual(await writer.call('invalidate', 'key', 'unused', { confirm: true }), []);
}

/** The writer does not say when its transaction ends, so one recheck is not enough. */
async function checkRechecks(writer, reader) {
  await reader.call('fill', 'key', 'bystander');
  await writer.call('invalidate', 'key', 'job');
  await settle(writer);
  for (const recheck of ['first', 'second']) {
    await reader.call('fill', 'key', 'job');
    await eventually(async () => assert.equal(await reader.call('has', 'key', 'job'), false, `no ${recheck} recheck`));
  }
  assert.equal(await reader.call('has', 'key', 'bystander'), true, `${reader.name} dropped another entry`);
}

async function checkTransaction(writer, reader, kind) {
  const id = `${kind} of ${writer.name}`;
  const flushes = await reader.call('flushes');
  for (const step of ['begin', 'commit']) {
    await reader.call('fill', kind, id);
    await writer.call(step, kind, id, { confirm: true });
    await settle(writer);
    assert.equal(await reader.call('has', kind, id), false, `${reader.name} kept the ${id} after "${step}"`);
  }
  // A cache flushes when it cannot read a message, which would otherwise pass for the invalidation.
  assert.equal(await reader.call('flushes'), flushes, `${reader.name} flushed for the ${id}`);
}
