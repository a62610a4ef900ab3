import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Router } from '../../../lib/runtime/routing/load-balancing/router.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';
import { limitRate, startLab, tally } from '../../support/nodes/request-lab.js';

/** A server whose send queue holds about two replies for one caller. */
async function crowded() {
  const lab = await startLab([{ maxSendQueueBytes: 65_536 }]);
  const [server] = lab.servers;
  server.handle = () => Buffer.alloc(1_000_000);
  server.node.serve('small', () => bytes());
  lab.send();
  lab.network.advance(1_000);
  lab.network.conditions = () => ({ latencyMs: 20 });
  return { ...lab, server };
}

describe('large messages', () => {
  it.each(['replies', 'requests'])('do not hold up small ones on a link of 10 Mbit/s (%s)', async direction => {
    const { network, servers, send, openLoop } = await startLab(1);
    const large = Buffer.alloc(900_000);
    servers[0].node.serve('large', () => (direction === 'replies' ? large : bytes()));
    network.advance(100);
    limitRate(network, 10e6);
    const payload = direction === 'requests' ? large : bytes();
    const transfers = [1, 2, 3].map(() => send({}, { name: 'large', payload }));
    const { calls } = openLoop(10, 2_000);
    network.advance(1_000);
    expect(tally([...calls, ...transfers])).toEqual({ ok: 23 });
    expect(Math.max(...calls.map(({ ms }) => ms))).toBeLessThan(200);
    // The link carries them in 2.3 s.
    expect(transfers[2].ms).toBeLessThan(2_900);
  });

  it('wait for room, and a small reply does not', async () => {
    const { network, server, send } = await crowded();
    const calls = Array.from({ length: 8 }, () => send());
    const small = send({}, { name: 'small' });
    network.advanceUntil(() => small.end !== undefined, 1_000);
    expect(small.end).toBe('ok');
    expect(server.runs).toBeLessThan(6);
    network.advanceUntil(() => calls.every(({ end }) => end), 30_000);
    expect(tally(calls)).toEqual({ ok: 8 });
  });

  it('do not start their handlers after a drain has begun', async () => {
    const { network, server, send } = await crowded();
    const calls = Array.from({ length: 8 }, () => send());
    network.advance(25);
    const started = server.runs - 1;
    void server.node.drain();
    network.advanceUntil(() => calls.every(({ end }) => end), 30_000);
    expect(tally(calls)).toEqual({ ok: started, GwyhBusyError: 8 - started });
  });
});

it.each([
  ['caller', 'GwyhQueueFullError', { maxSendQueueBytes: 2 ** 20 }, {}],
  ['server', 'GwyhBusyError', {}, { maxSendQueueBytes: 2 ** 20 }],
])('a flood of one name does not get another refused by the %s', async (_side, refusal, callerOptions, options) => {
  const { network, servers, send } = await startLab([options], callerOptions);
  servers[0].node.serve('flood', () => {});
  network.advance(100);
  const payload = Buffer.alloc(3_000);
  const flood = Array.from({ length: 1_100 }, () => send({}, { name: 'flood', payload }));
  network.advance(2_000);
  const other = send({}, { payload });
  network.advance(100);
  expect(flood.at(-1).end).toBe(refusal);
  expect(other.end).toBe('ok');
});

function countChoices() {
  const choose = vi.spyOn(Router.prototype, 'choose');
  onTestFinished(() => choose.mockRestore());
  return () => choose.mock.calls.length;
}

describe('waiting calls', () => {
  it('do no work while the node joins', async () => {
    const cluster = new NodeCluster();
    const { network } = cluster;
    const node = cluster.create({ peers: ['10.9.9.9:6969'] });
    await node.start();
    const calls = Array.from({ length: 200 }, () => [node.request('job', bytes()), node.requestAll('job', bytes())]);
    const outcomes = Promise.allSettled(calls.flat());
    const choices = countChoices();
    const schedule = vi.spyOn(network, 'schedule');
    network.advance(4_000);
    expect(choices()).toBe(0);
    expect(schedule.mock.calls.length).toBeLessThan(200);
    await cluster.outcome(node.close());
    expect(await outcomes).toHaveLength(400);
  });

  it.each([false, true])('do no work while the only server is silent (idempotent: %s)', async idempotent => {
    const { network, servers, send } = await startLab(1);
    servers[0].handlerMs = () => 100;
    const calls = Array.from({ length: 200 }, () => send({ idempotent }));
    network.advance(50);
    servers[0].freeze(12_000);
    network.advance(4_000);
    calls.push(...Array.from({ length: 200 }, () => send({ idempotent })));
    const choices = countChoices();
    network.advance(7_000);
    expect(choices()).toBeLessThan(50);
    network.advance(5_000);
    expect(tally(calls)).toEqual({ ok: 400 });
  });
});
