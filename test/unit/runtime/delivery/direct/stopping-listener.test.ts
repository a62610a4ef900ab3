import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhServer } from '../../../../../lib/index.js';
import { createComputingCluster } from '../../../../support/nodes/computing-cluster.js';
import { NodeCluster } from '../../../../support/nodes/node-cluster.js';

const COUNT = 400;

/** A sender, a listener behind a link of this rate, and a third instance. */
async function start(bytesPerMs) {
  let freeAt = 0;
  function arrival(from, to, bytes, now) {
    if (from !== 0 || to !== 1) return now + 1;
    return freeAt - now > 50 ? Infinity : (freeAt = Math.max(freeAt, now) + bytes / bytesPerMs) + 1;
  }
  const cluster = new NodeCluster(1, { paths: { arrival, received: (_to, _bytes, now) => now } });
  const [sender, billing, other] = await cluster.add([
    { service: 'orders' },
    { service: 'billing' },
    { service: 'mail' },
  ]);
  const client = new GwyhClientProxy(sender);
  async function listen(node) {
    const handled = [];
    const server = new GwyhServer(node);
    server.addHandler('order.paid', async ({ id }) => void handled.push(id), true);
    await cluster.outcome(new Promise(resolve => void server.listen(resolve)));
    await cluster.pass(1_000);
    return { handled, stop: () => Promise.resolve(server.close()).then(() => node.close()) };
  }
  const emit = id => void client.emit('order.paid', { id, text: 'x'.repeat(5_000) });
  return { cluster, sender, billing, other, listen, emit };
}

const discards = ({ warnings }) => warnings.filter(line => line.includes('GWYH_EVENT_DISCARDED'));

async function stopDuringBurst({ hasRequests }) {
  const { cluster, start: add } = createComputingCluster();
  // Only a grace period that is set limits the backlog.
  const options = { server: { gracePeriodMs: 10_000 } };
  const worker = await add(
    'billing',
    ({ onEvent, onRequest }) => [onEvent('index', 10), onRequest('count', 0)],
    options,
  );
  const [api] = [await add('orders'), await add('mail')];
  await cluster.pass(3_000, 50);
  if (hasRequests) await cluster.outcome(api.send('count', 0));
  for (let id = 0; id < 1_200; id++) void api.emit('index', 'x'.repeat(2_000));
  await cluster.pass(2_000, 50);
  await cluster.outcome(Promise.resolve(worker.server.close()).then(() => worker.node.close()));
  await cluster.pass(2_000, 50);
  const lost = 1_200 - worker.started.filter(data => typeof data === 'string').length;
  expect(lost).toBeGreaterThan(100);
  return { cluster, worker, lost };
}

describe('a listener that stops', () => {
  it.each([
    ['are counted and logged', false],
    ['are only logged if another instance has confirmed them', true],
  ])('loses the events that wait at their sender, which %s', async (_, hasOther) => {
    const { cluster, sender, billing, other, listen, emit } = await start(500);
    const { handled, stop } = await listen(billing);
    if (hasOther) await listen(other);
    for (let id = 0; id < COUNT; id++) emit(id);
    await cluster.pass(1_000);
    await cluster.outcome(stop());
    await cluster.pass(5_000);
    const lost = COUNT - handled.length;
    expect(lost).toBeGreaterThan(COUNT / 2);
    expect(sender.metrics().broadcastsUndelivered).toBe(hasOther ? 0 : lost);
    expect(discards(cluster)).toEqual([expect.stringMatching(`"billing" .* with ${lost} events outstanding`)]);
  });

  it.each([false, true])('counts and logs what it drops of a burst, after a request: %s', async hasRequests => {
    const { cluster, worker, lost } = await stopDuringBurst({ hasRequests });
    expect(worker.server.metrics().eventsDropped).toBe(lost);
    expect(worker.warnings).toContainEqual(expect.stringContaining(`Dropped ${lost} events`));
    expect(discards(cluster)).toEqual([]);
  });

  it('draws no warning if it keeps up with steady events', async () => {
    const { cluster, sender, billing, listen, emit } = await start(100_000);
    const { handled, stop } = await listen(billing);
    for (let id = 0; id < COUNT; id++) {
      emit(id);
      if (id === COUNT / 2) void stop();
      await cluster.network.run(1);
    }
    await cluster.pass(5_000);
    expect(handled.length).toBeGreaterThan(COUNT / 4);
    expect(discards(cluster)).toEqual([]);
    expect(sender.metrics().broadcastsUndelivered).toBe(0);
  });

  it('draws no warning for the invalidations that its cache no longer needs', async () => {
    const { cluster, sender, billing } = await start(50);
    const [cache] = [sender, billing].map(node => new GwyhCache(node));
    await cluster.pass(1_000);
    for (let id = 0; id < 2_000; id++) void cache.invalidate(`${id}`.padEnd(200, 'x'));
    await cluster.pass(200);
    await cluster.outcome(billing.close());
    await cluster.pass(5_000);
    expect(discards(cluster)).toEqual([]);
  });
});
