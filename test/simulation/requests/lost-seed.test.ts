import { describe, expect, it } from 'vitest';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

/** The caller's only seed has just answered it. Resolves before the caller is ready. */
async function meetSeed() {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 5 } });
  const seed = await cluster.start();
  seed.node.serve('list', () => bytes('books'));
  await cluster.pass(1_000);
  const { node: caller } = await cluster.start();
  await cluster.network.runUntil(() => caller.members().length > 0, 1_000);
  expect(caller.isReady).toBe(false);
  const ask = async (options = {}) => {
    const sentAt = cluster.network.now();
    const outcome = await cluster.outcome(caller.request('list', bytes(), options));
    return { outcome, ms: cluster.network.now() - sentAt };
  };
  return { cluster, seed, caller, ask };
}

describe('a node whose only member crashes before the node is ready', () => {
  it('fails requests once that member is down, and not after their timeout', async () => {
    const { cluster, seed, caller, ask } = await meetSeed();
    seed.crash();
    await cluster.until(() => caller.members().length === 0);
    const [toAny, toNamed] = [await ask(), await ask({ member: '0'.repeat(seed.node.id.length) })];
    expect([toAny.outcome.name, toNamed.outcome.name]).toEqual(['GwyhMemberLostError', 'GwyhMemberLostError']);
    expect(Math.max(toAny.ms, toNamed.ms)).toBeLessThan(1_000);
  });

  it('gets replies when the member has restarted', async () => {
    const { cluster, seed, caller, ask } = await meetSeed();
    seed.crash();
    await cluster.until(() => caller.members().length === 0);
    const { node } = await cluster.start({ bind: seed.host, peers: [] });
    node.serve('list', () => bytes('books'));
    await cluster.until(() => caller.members().length > 0);
    expect(text((await ask()).outcome.payload)).toBe('books');
  });

  it('lets requests wait until that member is down', async () => {
    const { cluster, seed, caller } = await meetSeed();
    seed.crash();
    const outcomes = [];
    const keep = outcome => outcomes.push(outcome);
    caller.request('list', bytes()).then(keep, keep);
    await cluster.pass(2_000);
    expect(outcomes).toEqual([]);
  });
});
