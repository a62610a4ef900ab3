import { expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { follow, startLab } from '../cache-lab.js';

it.each([
  [undefined, 10_000],
  [50, 50],
])('a confirmation with the timeout %s names the silent members after %i ms', async (timeoutMs, ms) => {
  const { cluster, clock, node, nodes } = await startLab(4, { heartbeat: { intervalMs: 10_000 } });
  const [cache] = nodes.map(each => new GwyhCache(each));
  for (const each of cluster.instances.slice(2)) each.stall();
  const state = follow(cache.invalidate('k', { confirm: true, timeoutMs }));
  await clock.run(ms - 1);
  expect(state.isDone).toBe(false);
  await clock.run(2);
  expect(state.error.unconfirmed.map(({ member }) => member.id).sort()).toEqual([nodes[2].id, nodes[3].id].sort());
  expect(state.error.message).toMatch(/by (node \w+ \("shop" on ".+?", GwyhTimeoutError\)(, |\.)){2}/);
  expect(state.error.message).not.toContain(node.id);
});

it('a confirmation leaves no timer behind', async () => {
  const { cluster, clock, instance, node } = await startLab();
  await cluster.outcome(new GwyhCache(node).invalidate('k', { confirm: true }));
  clock.advance(5_000);
  const schedule = vi.spyOn(instance.network, 'schedule');
  clock.advance(2_000);
  expect(schedule.mock.calls.length).toBeLessThan(20);
});

/** Confirms on a node that has not reached its only seed. */
async function confirmBeforeJoin(timeoutMs) {
  const { cluster, clock, node: seed } = await startLab(1);
  cluster.isolate(seed);
  const job = await cluster.start();
  await cluster.pass(8_000, 1_000);
  const state = follow(new GwyhCache(job.node).invalidate('k', { confirm: true, timeoutMs }));
  return { clock, job, state };
}

it('a confirmation waits for the join no longer than its timeout', async () => {
  const { clock, state } = await confirmBeforeJoin(3_000);
  await clock.run(2_999);
  expect(state.isDone).toBe(false);
  await clock.run(2);
  expect(state.error.message).toMatch(/never joined\. \w/);
});

it('a confirmation fails with the error of a node that closes before the join', async () => {
  const { clock, job, state } = await confirmBeforeJoin(60_000);
  await clock.run(100);
  job.close();
  await clock.runUntil(() => state.isDone, 30_000);
  expect(state.error.name).toBe('GwyhClosedError');
});
