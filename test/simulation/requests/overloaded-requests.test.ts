import { describe, expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';

async function startService(setUp, { replicas = 1, ...options } = {}) {
  const { cluster, start } = createComputingCluster();
  const servers = [];
  for (const _ of upTo(replicas)) servers.push(await start('reports', setUp, options));
  const api = await start('api');
  await cluster.pass(3_000, 50);

  /** Sends requests with a timeout of 1 s. Returns the list that their outcomes are added to. */
  async function offer(perSecond, seconds, pattern = 'render') {
    const outcomes = [];
    for (const id of upTo(perSecond * seconds)) {
      void api.send(pattern, id, { timeoutMs: 1_000 }).then(outcome => outcomes.push(outcome));
      await cluster.pass(1_000 / perSecond);
    }
    return outcomes;
  }
  return { cluster, server: servers[0], servers, api, offer };
}

const countAnswers = outcomes => outcomes.filter(outcome => typeof outcome === 'number').length;

const serveBoth = ({ onRequest }) => {
  onRequest('render', 20);
  onRequest('ping', 1);
};

describe('a handler that can answer 50 requests a second', () => {
  it('keeps answering at four times that load, reports it, and recovers', async () => {
    const { cluster, server, offer } = await startService(serveBoth);
    await offer(200, 2);
    const peak = await offer(200, 4);
    await offer(20, 2);
    const after = await offer(20, 2);
    await cluster.pass(100);
    expect(countAnswers(peak)).toBeGreaterThan(0.9 * 4 * 50);
    expect(after).toEqual(upTo(40));
    expect(server.node.metrics().requestsShed).toBe(1_280 - server.started.length);
    expect(server.warnings).toEqual([expect.stringMatching(/"render" is overloaded.*GWYH_REQUEST_OVERLOADED/)]);
  });

  it('serves a patient caller during an overload', async () => {
    const { api, offer } = await startService(serveBoth);
    await offer(200, 2);
    const replies = [];
    for (const id of upTo(20)) void api.send('render', id, { timeoutMs: 60_000 }).then(reply => replies.push(reply));
    await offer(200, 3);
    expect(replies.toSorted((a, b) => a - b)).toEqual(upTo(20));
  });

  it('does not starve another pattern', async () => {
    const { api, offer } = await startService(serveBoth);
    await offer(200, 2);
    const replies = [];
    for (const id of upTo(20)) void api.send('ping', id, { timeoutMs: 500 }).then(reply => replies.push(reply));
    await offer(200, 1);
    expect(replies).toEqual(upTo(20));
  });

  it('starts a short burst in order, across patterns', async () => {
    const { cluster, server, api } = await startService(serveBoth);
    for (const id of upTo(30)) void api.send(id % 3 === 0 ? 'ping' : 'render', id);
    await cluster.pass(1_000);
    expect([server.started, server.warnings]).toEqual([upTo(30), []]);
  });

  it.each([
    { afterMs: 0, isInOrder: true },
    { afterMs: 200, isInOrder: false },
  ])('skips a cancelled request, and changes the order only if that had waited: %j', async ({ afterMs, isInOrder }) => {
    const hold = ({ server, started }) =>
      server.addHandler('render', id => cluster.sleep(id === 0 ? 250 : 1).then(() => started.push(id)), false, {
        concurrency: 1,
      });
    const { cluster, server, api } = await startService(hold);
    for (const id of upTo(4)) void api.send('render', id);
    const subscription = api.client.send('render', 'cancelled').subscribe();
    await cluster.pass(5 + afterMs);
    subscription.unsubscribe();
    await cluster.pass(500);
    expect([server.started, server.warnings]).toEqual([isInOrder ? [0, 1, 2, 3] : [0, 3, 2, 1], []]);
  });
});

/** Each handler waits until the test ends it. */
function holdRequests(extras, ends = []) {
  return ({ server, started }) =>
    server.addHandler('render', id => new Promise(end => started.push(id) && ends.push(() => end(id))), false, extras);
}

describe('concurrency', () => {
  it.each([
    { extras: { concurrency: 2 }, starts: 2 },
    { extras: {}, starts: 6 },
  ])("limits a handler only in its own extras, and not through the server's option: %j", async ({ extras, starts }) => {
    const ends = [];
    const { cluster, server, api } = await startService(holdRequests(extras, ends), { server: { concurrency: 1 } });
    for (const id of upTo(6)) void api.send('render', id);
    await cluster.pass(100);
    expect(server.started).toEqual(upTo(starts));
    ends[0]();
    await cluster.pass(100);
    expect(server.started).toEqual(upTo(Math.min(6, starts + 1)));
  });

  it('counts a cancelled handler until it has ended', async () => {
    const ends = [];
    const { cluster, server, api } = await startService(holdRequests({ concurrency: 1 }, ends));
    void api.send('render', 0, { timeoutMs: 100 });
    void api.send('render', 1);
    await cluster.pass(500);
    expect(server.started).toEqual([0]);
    ends[0]();
    await cluster.pass(10);
    expect(server.started).toEqual([0, 1]);
  });

  it('counts waiting requests against the memory limit', async () => {
    const options = { maxSendQueueBytes: 2 ** 22, maxMessageBytes: 2 ** 19 };
    const { cluster, api } = await startService(holdRequests({ concurrency: 1 }), options);
    const outcomes = [];
    for (const _ of upTo(12)) void api.send('render', 'x'.repeat(400_000)).then(outcome => outcomes.push(outcome));
    await cluster.pass(3_000, 50);
    expect(new Set(outcomes)).toEqual(new Set(['GwyhBusyError']));
  });

  it('returns waiting requests to their caller at a stop, who chooses another replica', async () => {
    const slowly = ({ server, started }) =>
      server.addHandler('render', id => started.push(id) && cluster.sleep(200).then(() => id), false, {
        concurrency: 1,
      });
    const { cluster, servers, api } = await startService(slowly, { replicas: 2 });
    const replies = Promise.all(upTo(10).map(id => api.send('render', id)));
    await cluster.pass(50);
    void servers[0].server.close();
    expect(await cluster.outcome(replies)).toEqual(upTo(10));
    expect(servers.map(({ started }) => started.length)).toEqual([1, 9]);
  });
});

it('a stop still answers the waiting requests of a caller that has chosen this replica', async () => {
  const { cluster, servers, api } = await startService(({ onRequest }) => onRequest('render', 20), { replicas: 2 });
  const member = servers[0].node.id;
  const replies = Promise.all(upTo(30).map(id => api.send('render', id, { member })));
  await cluster.pass(50);
  void servers[0].server.close();
  expect(await cluster.outcome(replies)).toEqual(upTo(30));
});
