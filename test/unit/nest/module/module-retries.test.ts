import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createAppCluster, on, startApp } from '../../../simulation/delivery/applications.js';

/** Emits one event to a handler that always throws. Returns the pauses between its runs, and the warnings. */
async function runFailing(options, extras) {
  const cluster = createAppCluster();
  const times = [];
  const fail = () => {
    times.push(cluster.network.now());
    throw new Error('The mail server is down.');
  };
  const worker = await startApp(cluster, 'mail', [on('job', extras, fail)], options);
  const shop = await startApp(cluster, 'shop', [], { attempts: 1 });
  await cluster.pass(1_000);
  shop.client.emit('job', 0);
  await cluster.pass(12_000);
  const pauses = times.slice(1).map((at, i) => at - times[i]);
  return { runs: times.length, pauses, warnings: worker.warnings };
}

describe("the module's attempts", () => {
  it.each([
    ["apply to a handler in the module's group", {}, 3],
    ['apply to a handler in a group of its own', { queue: 'audit' }, 3],
    ['apply to a handler with only a backoff', { backoff: { initialMs: 10 } }, 3],
    ['give way to fewer attempts of the handler', { attempts: 1 }, 1],
    ['give way to more attempts of the handler', { attempts: 4 }, 4],
    ['are ended by the retryIf of the handler', { retryIf: () => false }, 1],
    ['do not apply to a plain handler', { queue: false }, 1],
  ])('%s', async (_title, extras, runs) => {
    expect(await runFailing({ queue: 'mail', attempts: 3 }, extras)).toMatchObject({ runs, warnings: [] });
  });
});

describe("the module's backoff", () => {
  it.each([
    ['applies to its attempts', {}, 1_000, 3_000],
    ["applies to a handler's attempts", { attempts: 2 }, 1_000, 3_000],
    ["is limited by a handler's maxMs", { backoff: { maxMs: 600 } }, 300, 600],
    ["keeps its initialMs beside a handler's maxMs", { backoff: { maxMs: 9_000 } }, 1_000, 3_000],
    ["gives way to a handler's initialMs", { backoff: { initialMs: 20 } }, 10, 30],
  ])('%s', async (_title, extras, minMs, maxMs) => {
    const { pauses } = await runFailing({ queue: 'mail', attempts: '2', backoff: { initialMs: '2s' } }, extras);
    expect(pauses).toHaveLength(1);
    expect(pauses[0]).toBeGreaterThanOrEqual(minMs);
    expect(pauses[0]).toBeLessThan(maxMs + 100);
  });
});

it('GWYH_ATTEMPTS and GWYH_BACKOFF_INITIAL_MS set the defaults of group handlers', async () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv('GWYH_ATTEMPTS', '2');
  vi.stubEnv('GWYH_BACKOFF_INITIAL_MS', '4s');
  const { runs, pauses } = await runFailing({}, { queue: 'mail' });
  expect(runs).toBe(2);
  expect(pauses[0]).toBeGreaterThanOrEqual(2_000);
});
