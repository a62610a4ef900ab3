import { describe, expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

// The simulated link alone would hold larger requests back.
const TEXT = 'x'.repeat(5_000);

/** A handler that computes, and then waits for a database. */
const saving =
  (computeMs, waitMs = 0) =>
  ({ server, computeFor, node }) =>
    server.addHandler('save', async ({ id }) => {
      computeFor(computeMs)(id);
      if (waitMs === Infinity) await new Promise(() => {});
      if (waitMs > 0) await new Promise(resolve => node.clock.schedule(node.clock.now() + waitMs, resolve));
      return id;
    });

/** Starts a replica that can take 66 requests a second, a second one, and their caller. */
async function startService(setUpOther, otherOptions = {}) {
  const { cluster, start } = createComputingCluster();
  await start('documents', saving(15));
  const other = await start('documents', setUpOther, otherOptions);
  const api = await start('api');
  await cluster.pass(3_000, 50);

  /** Resolves to the latencies of the requests that were answered, in rising order. */
  async function offer({ perSecond, count, caller = api }) {
    const latencies = [];
    const calls = [];
    for (const id of upTo(count)) {
      const sentAt = cluster.network.now();
      const record = reply => reply === id && latencies.push(cluster.network.now() - sentAt);
      calls.push(caller.send('save', { id, text: TEXT }).then(record));
      if (perSecond < Infinity) await cluster.pass(1_000 / perSecond);
    }
    await cluster.outcome(Promise.all(calls));
    return latencies.toSorted((a, b) => a - b);
  }
  return { other, offer };
}

describe("large requests that fill a slow replica's window", () => {
  it.each([
    { waitMs: 2_000, options: {} },
    { waitMs: 600, options: { zone: 'far' } },
  ])('go to one that has room, although it waits for each: %j', async ({ waitMs, options }) => {
    const { offer } = await startService(saving(0, waitMs), options);
    const latencies = await offer({ perSecond: 200, count: 1_200 });
    expect(latencies).toHaveLength(1_200);
    expect(latencies[600]).toBeLessThan(waitMs + 700);
  });

  it('do not go to one whose handlers hang', async () => {
    const { other, offer } = await startService(saving(0, Infinity));
    await offer({ perSecond: 130, count: 600 });
    expect(other.started.length).toBeLessThan(60);
  });

  it('are shared evenly with their caller, which has no window', async () => {
    const { other, offer } = await startService(saving(15));
    const latencies = await offer({ perSecond: Infinity, count: 800, caller: other });
    expect(latencies.at(-1)).toBeLessThan(1.05 * 400 * 15);
  });
});
