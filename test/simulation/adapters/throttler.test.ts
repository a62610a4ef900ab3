import { describe, expect, it } from 'vitest';
import { ThrottledReplicas } from '../../support/nodes/throttled-replicas.js';

const ALL = [0, 1, 2];
const UNLIMITED = { limit: 1_000_000 };

/** The hits of a caller that each of these replicas knows. */
async function hitsAt(replicas, indexes, caller = 'ann') {
  // A request that is refused without a block is no hit.
  const records = await Promise.all(indexes.map(i => replicas.hit(i, caller, { limit: 0, blockDuration: 0 })));
  return records.map(({ totalHits }) => totalHits - 1);
}

describe('a replica that joins', () => {
  it('keeps blocks and counts through a deploy that replaces all replicas', async () => {
    const replicas = await ThrottledReplicas.start(3);
    await replicas.admitted(11, ALL, 'blocked');
    await replicas.admitted(4, ALL);
    for (const old of ALL) {
      await replicas.launch();
      await replicas.pass(1_000);
      await replicas.outcome(replicas.nodes[old].close());
    }
    expect(await replicas.admitted(3, [3, 4, 5], 'blocked')).toBe(0);
    expect(await replicas.admitted(10, [3, 4, 5])).toBe(6);
    expect(replicas.complaints).toEqual([]);
  });

  it('counts each hit once, although several join at once under load', async () => {
    const replicas = await ThrottledReplicas.start(2);
    await replicas.admitted(50, [0, 1], 'ann', UNLIMITED);
    for (let i = 0; i < 4; i++) await replicas.launch();
    const indexes = [5, 4, 3, 2, 1, 0];
    for (let i = 0; i < 600; i++) {
      await replicas.hit(indexes[i % indexes.length], 'ann', UNLIMITED);
      await replicas.network.run(1);
    }
    await replicas.pass(3_000);
    expect(await hitsAt(replicas, indexes)).toEqual(Array(6).fill(650));
  });

  it('exchanges counts with a replica that has been alone', async () => {
    const replicas = await ThrottledReplicas.start(1);
    await replicas.admitted(4, [0]);
    await replicas.pass(60_000);
    await replicas.hit(await replicas.launch());
    await replicas.pass(1_000);
    expect(await hitsAt(replicas, [0, 1])).toEqual([5, 5]);
    expect(replicas.complaints).toEqual([]);
  });

  it.each(ALL)('learns the counts at once, although replica %d has just been killed', async killed => {
    const replicas = await ThrottledReplicas.start(3);
    await replicas.admitted(6, ALL);
    replicas.instances[killed].crash();
    await replicas.launch();
    await replicas.network.until(replicas.nodes[3].ready());
    await replicas.network.run(50);
    expect(await hitsAt(replicas, [3])).toEqual([6]);
  });

  it('learns 100,000 callers, the blocked ones first, and a caller with 20,000 hits', async () => {
    const replicas = await ThrottledReplicas.start(2);
    const callers = Array.from({ length: 100_000 }, (_, i) => String(i).padStart(64, '0'));
    await replicas.admitted(11, [0, 1], 'blocked');
    for (const [i, caller] of callers.entries()) {
      await replicas.hit(i % 2, caller);
      if (i % 5 === 0) await replicas.hit(i % 2, 'busy', UNLIMITED);
      if (i % 100 === 0) await replicas.network.run(10);
    }
    await replicas.launch();
    await replicas.network.runUntil(() => replicas.nodes[2].metrics().bytesReceived > 200_000, 5_000);
    expect(await hitsAt(replicas, [2], 'blocked')).toEqual([11]);
    expect(await hitsAt(replicas, [2], callers[0])).toEqual([0]);

    await replicas.pass(20_000);
    const wrong = [];
    for (const caller of callers) if (String(await hitsAt(replicas, ALL, caller)) !== '1,1,1') wrong.push(caller);
    expect(wrong).toEqual([]);
    expect(await hitsAt(replicas, ALL, 'busy')).toEqual([20_000, 20_000, 20_000]);
    expect(replicas.complaints).toEqual([]);
  });
});

it('the hits of a killed replica still count, and the others go on counting together', async () => {
  const replicas = await ThrottledReplicas.start(3);
  await replicas.admitted(4, [0]);
  replicas.instances[0].crash();
  expect(await replicas.admitted(3, [1, 2])).toBe(3);
  await replicas.pass(60_000);
  expect(await replicas.admitted(10, [1, 2])).toBe(3);
});

describe.each([3, 20, 300])('a partition of %d s', seconds => {
  it.each([[[0]], [[0, 1]]])('lets replicas %j count apart, and adds up the hits afterwards', async side => {
    const replicas = await ThrottledReplicas.start(4);
    const others = [0, 1, 2, 3].filter(i => !side.includes(i));
    await replicas.admitted(2, ALL);
    replicas.isolate(...side.map(i => replicas.nodes[i]));
    await replicas.pass(seconds * 500);
    expect(await replicas.admitted(8, side)).toBe(8);
    expect(await replicas.admitted(8, others)).toBe(8);
    await replicas.admitted(11, side, 'blocked');
    await replicas.pass(seconds * 500);

    replicas.network.heal();
    await replicas.pass(90_000);
    expect(await hitsAt(replicas, [0, 1, 2, 3])).toEqual([18, 18, 18, 18]);
    expect(await replicas.admitted(2, others, 'blocked')).toBe(0);
  });
});

it.each(['partition', 'pause'])('hits that a %s held up do not block a caller who keeps the limit', async fault => {
  const replicas = await ThrottledReplicas.start(2);
  const throttler = { ttl: 1_000, limit: 5 };
  let admitted = 0;
  async function sendFourPerSecond(seconds, indexes) {
    for (let i = 0; i < seconds * 4; i++) {
      admitted += await replicas.admitted(1, [indexes[i % indexes.length]], 'ann', throttler);
      await replicas.network.run(230);
    }
  }
  await sendFourPerSecond(1, [0, 1]);
  if (fault === 'pause') replicas.instances[1].stall();
  else replicas.isolate(replicas.nodes[1]);
  await sendFourPerSecond(4, [0]);
  if (fault === 'pause') replicas.instances[1].resume();
  else replicas.network.heal();
  await sendFourPerSecond(10, [0, 1]);
  expect(admitted).toBe(60);
});
