import { expect, it } from 'vitest';
import { on, outcomeOf, separate, settle, startApp } from '../../../simulation/delivery/applications.js';
import { numbers } from '../../../simulation/groups/servers.js';
import { Workers } from '../../../simulation/groups/workers.js';

it('a closing emitter hands its jobs over at once to a worker that stores dead letters', async () => {
  const lab = await Workers.start(1, { attempts: 2 });
  lab.emit('a', { id: 0, ms: 4_000, failures: 2 });
  await lab.pass(200);
  expect(await lab.close(lab.shop)).toBeLessThan(1_000);
  await lab.pass(11_000);
  expect(lab.all[0].undelivered).toMatchObject([{ data: { id: 0 }, reason: 'failed' }]);
});

it("the dead letters that wait for the emitter's successor are limited by maxSendQueueBytes", async () => {
  const lab = await Workers.start(0);
  const worker = await lab.add(undefined, {
    hasDeadLetters: false,
    maxSendQueueBytes: 2 ** 22,
    maxMessageBytes: 2 ** 20,
  });
  await lab.pass(1_000);
  for (const id of numbers(10)) lab.emit(undefined, { id, ms: 5_000, failures: 1, text: 'x'.repeat(500_000) });
  await lab.pass(200);
  await lab.close(lab.shop);
  await lab.pass(6_000);
  const successor = await startApp(lab.cluster, 'shop');
  await lab.pass(11_000);
  const logged = worker.warnings.flatMap(line => /did not receive (\d+) .*maxSendQueueBytes/.exec(line)?.[1] ?? []);
  expect(logged).not.toEqual([]);
  expect(logged.reduce((sum, count) => sum + Number(count), successor.undelivered.length)).toBe(10);
});

it('a job that its own emitter is running is not given up when that emitter closes', async () => {
  const lab = await Workers.start(1);
  const [worker] = lab.all;
  lab.emit(undefined, { id: 0, ms: 60_000 }, worker.client);
  await lab.pass(200);
  expect(lab.runs).toHaveLength(1);
  await lab.close(worker);
  expect(lab.givenUp).toEqual([]);
});

it('an event for its own service reaches the emitter too', async () => {
  const lab = await Workers.start(0);
  const handled = [];
  const apps = [];
  for (const i of numbers(2)) apps.push(await startApp(lab.cluster, 'feed', [on('post', {}, () => handled.push(i))]));
  await lab.pass(2_000);
  const client = apps[0].client.forService('feed', { confirm: true });
  expect(await settle(lab.cluster, outcomeOf(client.emit('post', {})))).toBe('done');
  expect(handled.sort()).toEqual([0, 1]);
});

it('a replica that returns after its event has timed out does not run it, and learns that it missed one', async () => {
  const lab = await Workers.start(0);
  const handled = [];
  const replica = await startApp(lab.cluster, 'feed', [on('post', {}, data => handled.push(data))]);
  await lab.pass(2_000);
  separate(lab.cluster, replica);
  await lab.pass(12_000);
  const client = lab.shop.client.forService('feed', { timeoutMs: 500 });
  client.emit('post', 'expired');
  await lab.pass(1_000);
  separate(lab.cluster, replica, false);
  await lab.pass(8_000);
  client.emit('post', 'next');
  await lab.pass(2_000);
  expect([handled, replica.missed.length, lab.shop.undelivered.length]).toEqual([['next'], 1, 1]);
});
