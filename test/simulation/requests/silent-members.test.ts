import { describe, expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { GwyhCache } from '../../../lib/cache/index.js';
import { bytes } from '../../support/nodes/node-cluster.js';
import { labNode, startLab, tally } from '../../support/nodes/request-lab.js';

const cutLogs = nodes => nodes.flatMap(({ logs }) => logs.filter(line => line.includes('answers other members')));
const stateOf = (caller, { node }) => caller.node.members().find(({ id }) => id === node.id)?.state ?? 'down';

describe('a silent member', () => {
  it('gets no more requests after a few round trips, and is probed instead', async () => {
    disableRelays();
    const { network, servers, openLoop, cut } = await startLab(3);
    openLoop(100, 500);
    cut(servers[0]);
    const { calls } = openLoop(100, 2_000, { timeoutMs: 1_000 });
    network.advance(1_000);
    expect(calls.slice(10).filter(({ end }) => end !== 'ok')).toEqual([]);
    expect(tally(calls).GwyhTimeoutError).toBeLessThanOrEqual(2);
    network.heal();
    network.advance(30_000);
    expect(openLoop(100, 600).shares[1]).toBeGreaterThan(0.25);
  });

  it('loses the requests that were never transmitted at once', async () => {
    const { network, servers, send, openLoop, cut } = await startLab(2);
    openLoop(100, 100);
    cut(servers[0]);
    const payload = Buffer.alloc(20_000);
    const calls = Array.from({ length: 40 }, () => send({}, { payload }));
    network.advance(1_000);
    // Half were assigned to it, and its congestion window let out a few.
    expect(tally(calls).ok).toBeGreaterThanOrEqual(36);
    network.heal();
    network.advance(5_000);
    expect(tally(calls)).toEqual({ ok: 40 });
    expect(servers[0].runs + servers[1].runs).toBe(10 + 40);
  });

  it('does not hold up a call to another member, which refused a call that now waits', async () => {
    const { network, servers, send } = await startLab([{ zone: 'a', serves: false }, { zone: 'a' }]);
    const options = { advertised: false, zones: ['a'] };
    servers[1].freeze(3_000);
    send({ member: servers[1].node.id });
    network.advance(500);
    const waiting = send(options);
    network.advance(500);
    const named = send({ ...options, member: servers[0].node.id });
    network.advance(10);
    expect([waiting.end, named.end]).toEqual([undefined, 'GwyhNoHandlerError']);
    network.advance(3_000);
    expect(waiting.end).toBe('ok');
  });
});

describe('a cut path', () => {
  it.each([
    ['is reported by a node that was starved before the silence', -1, 1],
    ['is not assumed by a node that was starved between two timeouts', 1, 0],
  ])('%s', async (_title, starvedAfterMs, reports) => {
    disableRelays();
    const { network, caller, servers, send, cut } = await startLab(4);
    const { ownDelay } = caller.node.running.engine.context;
    network.schedule(network.now() + 10 + starvedAfterMs, () => {
      while (!ownDelay.isStarved) ownDelay.woke(100, 0, network.now());
      while (ownDelay.isStarved) ownDelay.woke(0, 0, network.now());
    });
    network.advance(10);
    cut(servers[0]);
    send({ member: servers[0].node.id });
    network.advance(12_000);
    expect(cutLogs([caller])).toHaveLength(reports);
    network.advance(30_000);
    send({ member: servers[0].node.id });
    network.advance(15_000);
    expect(cutLogs([caller])).toHaveLength(1);
  });

  it.each([
    [500, 1],
    [7_000, 0],
  ])('after a round trip of %i ms is reported %i times within 12 s', async (roundTripMs, reports) => {
    disableRelays();
    const { network, caller, servers, send, cut } = await startLab(4);
    const { id } = servers[0].node;
    cut(servers[0]);
    network.advance(10);
    caller.node.running.engine.links.find(link => link.id === id).roundTrip.sample(roundTripMs, network.now());
    send({ member: id });
    network.advance(12_000);
    expect(cutLogs([caller])).toHaveLength(reports);
    network.advance(30_000);
    send({ member: id });
    network.advance(15_000);
    expect(cutLogs([caller])).toHaveLength(1);
  });

  it.each([
    ['with a session', 4, 5_000],
    ['without a session', 12, 12_000],
  ])('is logged once, and requestAll() names the member if there is no relay (%s)', async (title, size, limitMs) => {
    disableRelays();
    const { cluster, network, caller, servers, cut } = await startLab(size);
    if (title === 'without a session') network.advance(90_000);
    const linked = new Set(caller.node.links().map(({ id }) => id));
    const server = servers.find(({ node }) => linked.has(node.id) === (title === 'with a session'));
    cut(server);
    const failures = async () => {
      const startedAt = network.now();
      const results = await cluster.outcome(caller.node.requestAll('job', bytes()));
      const failed = results.filter(({ error }) => error).map(({ member, error }) => [member.id, error.name]);
      return { failed, ms: network.now() - startedAt };
    };
    const [first, second] = [await failures(), await failures()];
    for (const { failed } of [first, second]) expect(failed).toEqual([[server.node.id, 'GwyhMemberLostError']]);
    expect(first.ms).toBeLessThan(limitMs);
    expect(second.ms).toBeLessThan(50);
    network.advance(45_000);
    expect(cutLogs([caller])).toEqual([expect.stringContaining(server.node.id)]);
    network.heal();
    network.advance(3_000);
    expect((await failures()).failed).toEqual([]);
    expect(caller.logs.at(-1)).toMatch(new RegExp(`^Node ${server.node.id} .* answers this node again.$`));
  });

  it('makes a confirmed invalidation name the member within seconds if there is no relay', async () => {
    disableRelays();
    const { cluster, network, all, servers, cut } = await startLab(3);
    const [cache] = all.map(({ node }) => new GwyhCache(node));
    await network.run(100);
    cut(servers[0]);
    const startedAt = network.now();
    const { unconfirmed } = await cluster.outcome(cache.invalidate('key', { confirm: true }));
    expect(unconfirmed.map(({ member }) => member.id)).toEqual([servers[0].node.id]);
    expect(network.now() - startedAt).toBeLessThan(5_000);
  });

  it('is no longer probed once the member has gone', async () => {
    const { network, caller, servers, send, cut } = await startLab(3);
    cut(servers[0]);
    send({ member: servers[0].node.id });
    network.advance(25_000);
    servers[0].kill();
    network.advance(40_000);
    expect(caller.node.metrics()).toMatchObject({ requestsPending: 0, unicastQueueBytes: 0 });
  });
});

describe('a blocked event loop', () => {
  it.each([2_000, 4_000, 8_000, 15_000])('of a server for %i ms fails no request and cuts no path', async ms => {
    const { network, all, servers, send, openLoop } = await startLab([{}, { serves: false }, { serves: false }]);
    servers[0].handlerMs = () => 100;
    const open = send();
    network.advance(10);
    servers[0].freeze(ms);
    const { calls } = openLoop(5, ms + 1_000);
    network.advance(3_000);
    expect(tally([open, ...calls])).toEqual({ ok: calls.length + 1 });
    expect(servers[0].runs).toBe(calls.length + 1);
    expect(cutLogs(all)).toEqual([]);
  });

  it.each([4_000, 8_000, 15_000])('of a caller for %i ms loses no reply and cuts no path', async ms => {
    const { network, all, caller, servers, send } = await startLab(3);
    const calls = [100, ms / 2, ms - 100, ms + 2_000].map(handlerMs => {
      for (const server of servers) server.handlerMs = () => handlerMs;
      const call = send();
      network.advance(5);
      return call;
    });
    caller.freeze(ms);
    network.advance(ms + 6_000);
    expect(tally(calls)).toEqual({ ok: 4 });
    expect(cutLogs(all)).toEqual([]);
  });
});

async function withOpenRequest(servers, options = {}) {
  const lab = await startLab(servers);
  for (const server of lab.servers) server.handlerMs = () => 3_000;
  const call = lab.send(options);
  lab.network.advance(100);
  const victim = lab.servers.find(({ runs }) => runs > 0);
  victim.kill();
  return { ...lab, call, victim, runs: () => lab.servers.reduce((sum, { runs }) => sum + runs, 0) };
}

describe('a killed server', () => {
  it('fails its open request after 20 s of silence, and nobody else runs it', async () => {
    const { network, call, runs } = await withOpenRequest(2);
    network.advance(30_000);
    expect(call).toMatchObject({ end: 'GwyhMemberLostError', message: expect.stringContaining('may have run') });
    expect(call.ms).toBeGreaterThan(19_000);
    expect(call.ms).toBeLessThan(23_000);
    expect(runs()).toBe(1);
  });

  it.each([0, 10_000])('fails it at once when a new process has its address after %i ms', async delayMs => {
    const { cluster, network, caller, call, victim } = await withOpenRequest(2);
    network.advance(delayMs);
    const [bind, seed] = [victim, caller].map(({ node }) => `${node.address.address}:6969`);
    const successor = labNode(cluster, { bind, peers: [seed] });
    await successor.node.start();
    await network.run(100);
    expect(call.end).toBe('GwyhMemberLostError');
    expect(successor.runs).toBe(0);
  });

  it('fails no idempotent request, although nothing else is sent', async () => {
    const { network, call, runs } = await withOpenRequest(3, { idempotent: true });
    network.advance(3_500);
    expect(call.end).toBe('ok');
    expect(runs()).toBe(2);
  });

  it('has its idempotent request repeated on one other member only', async () => {
    const { network, servers, call, victim, runs } = await withOpenRequest(3, { idempotent: true });
    network.advance(1_000);
    servers.find(server => server !== victim && server.runs > 0).kill();
    network.advance(30_000);
    expect(call.end).toBe('GwyhMemberLostError');
    expect(runs()).toBe(2);
  });

  it('does not delay close() once it is reported down', async () => {
    const { cluster, network, caller, call, victim, send } = await withOpenRequest([{}, { serves: false }]);
    network.advanceUntil(() => stateOf(caller, victim) === 'down', 20_000);
    const waiting = send();
    const startedAt = network.now();
    await cluster.outcome(caller.node.close());
    expect(network.now() - startedAt).toBeLessThan(1_000);
    expect(tally([call, waiting])).toEqual({ GwyhClosedError: 2 });
  });
});

it('takes the first reply to an idempotent request, and cancels the other run', async () => {
  const { network, all, servers, send } = await startLab(2);
  const requests = [];
  for (const server of servers) server.handle = request => void requests.push(request);
  let ends = 0;
  const call = send({ idempotent: true }, { onEnd: () => void ends++ });
  network.advance(10);
  servers.find(({ runs }) => runs > 0).freeze(1_000);
  network.advance(2_000);
  requests[0].end();
  network.advance(100);
  expect([call.end, ends]).toEqual(['ok', 1]);
  expect(requests.map(({ isCancelled }) => isCancelled)).toEqual([false, true]);
  for (const { node } of all) expect(node.metrics()).toMatchObject({ requestsPending: 0, requestsRunning: 0 });
});
