import { concat, NEVER, of } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { checkStatuses } from '../../../lib/cli/doctor/status-checks.js';
import { survey } from '../../../lib/cli/survey.js';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

/** One replica with a handler of "render", which gets `sleep()`, and one caller. */
async function startService(setUp) {
  const { cluster, start } = createComputingCluster();
  const server = await start('reports', instance => setUp(instance, ms => cluster.sleep(ms)));
  const api = await start('api');
  await cluster.pass(3_000, 50);

  /** Sends a request at each interval. Returns the list that their outcomes are added to. */
  async function offer(intervalMs, seconds, options = {}, data: unknown = 0) {
    const outcomes = [];
    for (const _ of upTo((1_000 * seconds) / intervalMs)) {
      void api.send('render', data, options).then(outcome => outcomes.push(outcome));
      await cluster.pass(intervalMs, Math.min(intervalMs, 100));
    }
    return outcomes;
  }

  /** Each worker sends its next request when the last one has ended. Returns the outcomes. */
  function startPool(workers) {
    const outcomes = [];
    const work = () => void api.send('render', 0).then(outcome => (outcomes.push(outcome), work()));
    for (const _ of upTo(workers)) work();
    return outcomes;
  }
  return { cluster, server, api, offer, startPool, warnings: () => [...server.warnings, ...api.warnings] };
}

/** A handler that waits for this long, one request at a time. */
const waitFor =
  ms =>
  ({ server }, sleep) =>
    server.addHandler('render', () => sleep(ms).then(() => 'done'), false, { concurrency: 1 });

const compute = ({ onRequest }) => onRequest('render', 20);

const GROWING = /"render" is overloaded: its queue keeps growing.*"timeoutMs".*Observable.*batch work.*replicas/;

describe('a queue from which nobody has given up', () => {
  it.each([
    { intervalMs: 25, seconds: 8, isReported: true },
    { intervalMs: 25, seconds: 4, isReported: false },
    { intervalMs: 55, seconds: 20, isReported: false },
  ])('is reported once it has kept growing: %j', async ({ intervalMs, seconds, isReported }) => {
    const { cluster, offer, warnings } = await startService(waitFor(50));
    await offer(intervalMs, seconds);
    await cluster.pass(10_000, 50);
    expect(warnings().map(line => GROWING.test(line))).toEqual(isReported ? [true] : []);
  });

  it('is reported if it grows slowly, behind a slow handler', async () => {
    const { offer, warnings } = await startService(waitFor(3_000));
    await offer(1_500, 120, { timeoutMs: 600_000 });
    expect(warnings()).toEqual([expect.stringMatching(GROWING)]);
  });

  it.each([
    { place: 'api', bytes: 20_000 },
    { place: 'server', bytes: 5_000 },
  ])('is reported where large requests wait: %j', async ({ place, bytes }) => {
    const service = await startService(({ server, loop }) =>
      server.addHandler('render', () => (loop.compute(50), 'done'), false),
    );
    await service.offer(25, 10, {}, 'x'.repeat(bytes));
    expect(service[place].warnings).toEqual([expect.stringMatching(GROWING)]);
  });

  it.each([
    { setUp: waitFor(20), count: 1_000, bytes: 10 },
    { setUp: compute, count: 1_000, bytes: 10 },
    { setUp: compute, count: 500, bytes: 2_000 },
  ])('is not reported for a batch: %j', async ({ setUp, count, bytes }) => {
    const { cluster, api, warnings } = await startService(setUp);
    const outcomes = await cluster.outcome(Promise.all(upTo(count).map(() => api.send('render', 'x'.repeat(bytes)))));
    expect([new Set(outcomes).size, warnings()]).toEqual([1, []]);
  });

  it('is not reported for a pool of workers', async () => {
    const { cluster, startPool, warnings } = await startService(waitFor(50));
    const outcomes = startPool(100);
    await cluster.pass(30_000, 10);
    expect([new Set(outcomes), warnings()]).toEqual([new Set(['done']), []]);
  });
});

describe('a handler that takes 3 s', () => {
  it('keeps answering at twice its capacity, and reports the overload', async () => {
    const { offer, warnings } = await startService(waitFor(3_000));
    await offer(1_400, 90, { timeoutMs: 15_000 });
    const outcomes = await offer(1_400, 120, { timeoutMs: 15_000 });
    expect(outcomes.filter(outcome => outcome === 'done').length).toBeGreaterThan(0.9 * 40);
    expect(warnings()).toEqual([expect.stringMatching(/"render" is overloaded: callers give up/)]);
  });

  it('keeps the order of a pool of workers after one cancellation', async () => {
    const { cluster, api, startPool } = await startService(waitFor(3_000));
    const outcomes = startPool(8);
    await cluster.pass(31_000, 100);
    void api.send('render', 0, { timeoutMs: 18_500 });
    await cluster.pass(120_000, 100);
    expect(new Set(outcomes)).toEqual(new Set(['done']));
  });
});

/** The data says how long a run takes, or that it hangs or streams. */
async function startLimited() {
  const service = await startService(({ server }, sleep) => {
    const run = async how => (how === 'stream' ? concat(of(1), NEVER) : sleep(how === 'hang' ? 1e9 : how));
    server.addHandler('render', run, false, { concurrency: 2 });
  });
  const { cluster, api, server } = service;
  async function hold(...runs) {
    for (const how of runs) void api.send('render', how, { timeoutMs: how === 'hang' ? 5_000 : 600_000 });
    await cluster.pass(100);
  }
  return { ...service, hold, countStuck: () => server.node.statistics().patterns[0].stuck };
}

describe('a request handler with two slots', () => {
  const STUCK = /"render" are stuck: all 2 .*GWYH_HANDLER_STUCK/;

  it('is reported once a minute, in the statistics and by doctor when both hang', async () => {
    const { cluster, api, hold, countStuck, warnings } = await startLimited();
    await hold(20);
    await hold('hang', 'hang', 20);
    await cluster.pass(9_000, 100);
    expect([countStuck(), warnings()]).toEqual([undefined, []]);
    await cluster.pass(62_000, 100);
    expect([countStuck(), warnings()]).toEqual([2, [expect.stringMatching(STUCK), expect.stringMatching(STUCK)]]);
    const findings = checkStatuses(await cluster.outcome(survey(api.node, 1_000)));
    expect(findings.filter(({ check }) => check === 'handlers')).toMatchObject([
      { level: 'warn', message: expect.stringContaining('"render" on') },
    ]);
  });

  it('is not called overloaded when both hang and many callers give up', async () => {
    const { offer, warnings } = await startLimited();
    await offer(100, 12, { timeoutMs: 500 }, 'hang');
    expect(warnings()).toEqual([expect.stringMatching(STUCK)]);
  });

  it.each([
    { case: 'one slot still works', before: 20, runs: ['hang', 20] },
    { case: 'streams hold the slots', before: 20, runs: ['stream', 'stream', 20] },
    { case: 'its runs always take long', before: 8_000, runs: ['hang', 'hang', 20] },
    { case: 'long runs follow a short one, and are awaited', before: 20, runs: [40_000, 40_000, 20] },
    { case: 'its first runs are long, and awaited', before: undefined, runs: [40_000, 40_000, 20] },
  ])('is not stuck if $case', async ({ before, runs }) => {
    const { cluster, hold, countStuck, warnings } = await startLimited();
    if (before !== undefined) await hold(before);
    await cluster.pass(10_000, 100);
    await hold(...runs);
    await cluster.pass(30_000, 100);
    expect([countStuck(), warnings()]).toEqual([undefined, []]);
  });
});
