import { expect, it } from 'vitest';
import { createAppCluster, on, outcomeOf, settle, startApp } from '../../simulation/delivery/applications.js';

it('a replica that leaves causes no dead letter for the events that it was never sent', async () => {
  const cluster = createAppCluster(1, { latencyMs: 5 });
  const shop = await startApp(cluster, 'shop');
  const handled = [];
  await startApp(cluster, 'billing', [on('order.created', {}, ({ id }) => void handled.push(id))]);
  const leaving = await startApp(cluster, 'billing', [on('order.created', {}, () => {})]);
  await cluster.pass(3_000);
  // The leave then arrives before any news of its handlers, as it can at a busy sender.
  const closing = leaving.node.close();
  for (let id = 0; id < 20; id++)
    shop.client.forService('billing').emit('order.created', { id, text: 'x'.repeat(50_000) });
  await settle(cluster, closing);
  await cluster.pass(3_000);
  expect(handled).toHaveLength(20);
  expect(shop.undelivered.filter(({ attempts }) => attempts === 0).map(({ reason }) => reason)).toEqual([]);
});

it.each([1, 2])('an event that none of %i leaving replicas ran is not confirmed by its queue group', async count => {
  const cluster = createAppCluster(1, { latencyMs: 5 });
  const shop = await startApp(cluster, 'shop');
  const handled = [];
  const startBilling = () =>
    startApp(cluster, 'billing', [
      on('order.created', {}, ({ id }) => void handled.push(id)),
      on('order.created', { queue: 'invoices' }, () => {}),
    ]);
  const leaving = await Promise.all(Array.from({ length: count }, startBilling));
  await cluster.pass(3_000);
  // In steps this short, the leave arrives before any news of the handlers.
  cluster.stepMs = 1;
  const closing = Promise.all(leaving.map(({ node }) => node.close()));
  const billing = shop.client.forService('billing', { confirm: true });
  const emits = Array.from({ length: 20 }, (_, id) =>
    outcomeOf(billing.emit('order.created', { id, text: 'x'.repeat(50_000) })),
  );
  await settle(cluster, closing);
  await startBilling();
  const outcomes = await settle(cluster, Promise.all(emits));
  expect([...outcomes.keys()].filter(id => outcomes[id] === 'done' && !handled.includes(id))).toEqual([]);
});

it('an event whose plain handler the last replica has stopped is reported, although its group runs it', async () => {
  const cluster = createAppCluster(1, { latencyMs: 5 });
  const shop = await startApp(cluster, 'shop');
  const [handled, invoiced] = [[], []];
  const startBilling = () =>
    startApp(cluster, 'billing', [
      on('order.created', {}, ({ id }) => void handled.push(id)),
      on('order.created', { queue: 'invoices' }, ({ id }) => void invoiced.push(id)),
    ]);
  const last = await startBilling();
  await cluster.pass(3_000);
  // Most of these large events are still at the sender when it learns that the handlers have stopped.
  cluster.stepMs = 1;
  const closing = last.app.close();
  const ids = [...Array(20).keys()];
  const billing = shop.client.forService('billing', { confirm: true });
  const emits = ids.map(id => outcomeOf(billing.emit('order.created', { id, text: 'x'.repeat(50_000) })));
  await settle(cluster, closing);
  await startBilling();
  const outcomes = await settle(cluster, Promise.all(emits));
  const confirmed = ids.filter(id => outcomes[id] === 'done');
  const reported = shop.undelivered.map(({ data }) => data.id).toSorted((a, b) => a - b);
  expect({ invoiced, handled, confirmed, reported }).toEqual({
    invoiced: ids,
    handled: [],
    confirmed: [],
    reported: ids,
  });
});
