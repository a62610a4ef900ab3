import { describe, expect, it } from 'vitest';
import { startService } from './busy-service.js';
import { upTo } from '../../support/nodes/computing-cluster.js';
import { bytes } from '../../support/nodes/node-cluster.js';

const WAYS = {
  events: [worker => worker.onEvent('work', 200), api => api.emit('work', 0)],
  'messages of a channel': [
    worker => worker.node.channel('work').onBroadcast(worker.computeFor(200)),
    api => api.node.channel('work').broadcast(bytes()),
  ],
  'one-way messages': [
    worker => worker.node.serve('work', () => void worker.computeFor(200)(0)),
    api => api.node.sendTo(api.node.members()[0].id, 'work', bytes()),
  ],
};

const countDropped = ({ warnings }) =>
  warnings.reduce((sum, line) => sum + Number(/Dropped (\d+) .*GWYH_SHUTDOWN_BACKLOG_DROPPED/.exec(line)?.[1] ?? 0), 0);

describe.each(Object.keys(WAYS))('a backlog of 20 s of %s', way => {
  const [handle, send] = WAYS[way];

  it('is cut short after half of a grace period that is set, and the rest is logged', async () => {
    const { cluster, worker, api, stop } = await startService(handle, { server: { gracePeriodMs: 10_000 } });
    for (const _ of upTo(100)) void send(api);
    await cluster.pass(100);
    expect(await stop()).toSatisfy(ms => ms > 5_000 && ms < 8_000);
    await cluster.pass(2_000, 50);
    expect(worker.started.length).toBeLessThan(45);
    expect(countDropped(worker)).toBe(100 - worker.started.length);
  });

  it.each([undefined, 45_000])('is finished with the grace period %s', async gracePeriodMs => {
    const { cluster, worker, api, stop } = await startService(handle, { server: { gracePeriodMs } });
    for (const _ of upTo(100)) void send(api);
    await cluster.pass(100);
    await stop();
    expect([worker.started.length, countDropped(worker)]).toEqual([100, 0]);
  });
});

const work = ({ onEvent }) => onEvent('job', 200, { queue: 'workers' });

it("the only worker's jobs go back to their sender at the deadline, and run on its successor", async () => {
  const { cluster, start, worker, api, stop } = await startService(work);
  for (const id of upTo(100)) void api.emit('job', id);
  await cluster.pass(100);
  expect(await stop()).toBeLessThan(8_000);
  const successor = await start('worker', work);
  await cluster.pass(25_000, 50);
  expect([...worker.started, ...successor.started].toSorted((a, b) => a - b)).toEqual(upTo(100));
});

const allKinds = each => [work(each), each.onEvent('tick', 200), each.onRequest('ask', 200)];

it('jobs and requests behind a backlog of events do not wait for its end', async () => {
  const { cluster, worker, api, stop } = await startService(allKinds);
  for (const id of upTo(100)) void api.emit('tick', id);
  for (const _ of upTo(10)) void api.emit('job', 'job');
  const reply = api.send('ask', 'request').then(() => cluster.network.now());
  await cluster.pass(100);
  const stoppedAt = cluster.network.now();
  expect(await stop()).toBeGreaterThan(19_000);
  expect((await reply) - stoppedAt).toBeLessThan(6_000);
  expect(worker.started.filter(data => typeof data === 'number')).toEqual(upTo(100));
});

it('a stop under twice the load that it can handle waits for its backlog, and once for what arrives meanwhile', async () => {
  const { cluster, worker, api, stop } = await startService(allKinds);
  const { network } = cluster;
  for (const id of upTo(300)) network.schedule(network.now() + 100 * id, () => void api.emit('tick', id));
  await cluster.pass(3_000, 50);
  // The backlog takes 3 s, and that which builds up meanwhile takes 6 s.
  expect(await stop()).toBeLessThan(12_000);
  expect(worker.started).toEqual(upTo(worker.started.length));
  expect(countDropped(worker)).toBe(0);
});

const render = ({ onRequest }) => onRequest('render', 20);

describe('the waiting requests of a replica that stops', () => {
  it('go to another one at the deadline', async () => {
    const { cluster, api, stop } = await startService(render, { replicas: 2 });
    const replies = Promise.all(upTo(800).map(id => api.send('render', id)));
    await cluster.pass(200);
    expect(await stop()).toSatisfy(ms => ms > 5_000 && ms < 6_000);
    expect(await cluster.outcome(replies)).toEqual(upTo(800));
  });

  it('stay if the other one stops too', async () => {
    const { cluster, workers, api } = await startService(render, { replicas: 2 });
    const replies = Promise.all(upTo(450).map(id => api.send('render', id)));
    for (const { server } of workers) {
      await cluster.pass(700);
      void server.close();
    }
    expect(await cluster.outcome(replies)).toEqual(upTo(450));
  });

  it.each([1, 2])('are answered until the deadline if they cannot move, among %i replicas', async replicas => {
    const { cluster, worker, api, stop } = await startService(render, { replicas });
    const options = replicas > 1 ? { member: worker.node.id } : {};
    const replies = Promise.all(upTo(600).map(id => api.send('render', id, options)));
    await cluster.pass(200);
    expect(await stop()).toSatisfy(ms => ms > 5_000 && ms < 8_000);
    const answered = (await cluster.outcome(replies)).filter(reply => typeof reply === 'number');
    expect(answered.length).toBeGreaterThan(250);
    expect(answered).toEqual(worker.started);
  });
});
