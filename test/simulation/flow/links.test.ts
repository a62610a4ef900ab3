import { expect, it } from 'vitest';
import { gossip, problemsOf, startListeners } from './listeners.js';

async function cutFromEmitter({ network, emitter }, { node }) {
  network.block(emitter.node.address, node.address);
  network.block(node.address, emitter.node.address);
  await network.run(30_000);
}

it.each(['directly', 'by a relay'])('an emitter follows a listener at a third of the rate, reached %s', async way => {
  const cluster = await startListeners([6, 6, 2]);
  const { emitter, listeners, emitFor, pass } = cluster;
  if (way === 'by a relay') await cutFromEmitter(cluster, listeners[2]);
  const sent = await emitFor(8_000, 1_000);
  await pass(2_000, 50);
  expect(listeners.map(({ received }) => received)).toEqual([sent, sent, sent]);
  // 2 Mbit/s carry 1,900 of them in that time.
  expect(sent).toBeGreaterThan(1_500);
  expect(problemsOf(emitter, ...listeners)).toEqual([]);
  expect(emitter.warnings).toEqual([expect.stringMatching(/^Backpressure delays .*10.0.0.4/)]);
});

it('an emitter leaves a listener at a twentieth of the rate behind, and both say so', async () => {
  const { emitter, listeners, emitFor, pass } = await startListeners([6, 6, 0.3]);
  const before = await emitFor(4_500, 1_000);
  const after = await emitFor(1_500, 1_000);
  const sent = before + after;
  await pass(1_000, 50);
  expect(listeners.slice(0, 2).map(({ received }) => received)).toEqual([sent, sent]);
  // The other links carry 1,050 in that time.
  expect(after).toBeGreaterThan(800);
  expect(problemsOf(emitter)).toEqual([expect.stringMatching(/\(10.0.0.4:6969\) is too slow and was left behind/)]);
  expect(listeners[2].warnings).toContainEqual(expect.stringMatching(/\(10.0.0.1:6969\) has stopped waiting/));
});

it('a listener does not count as slow because other zones skip most of the events', async () => {
  const zones = ['a', 'a', 'c', 'b', 'b', 'b', 'b', 'b'];
  const { emitter, emitFor } = await startListeners([30, 3, 3, 3, 3, 3, 3], { zones });
  const sent = await emitFor(8_000, 1_000, index => (index % 15 === 0 ? undefined : ['c']));
  expect(sent).toBeGreaterThan(1_000);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(0);
});

it("a listener does not count as slow beside a node of the emitter's zone that only passes events on", async () => {
  const { emitter, listeners, emitFor, pass } = await startListeners([60, 1], { zones: ['a', 'a', 'b'] });
  const sent = await emitFor(3_000, 1_000, () => ['b']);
  await pass(15_000, 50);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(0);
  expect(listeners[1].received).toBe(sent);
});

it('a killed listener that was the slowest holds the emitter up for two seconds at most', async () => {
  const { network, emitter, listeners, emitFor, pass } = await startListeners([6, 6, 2]);
  await emitFor(2_000, 1_000);
  network.partition([listeners[2].node.address.address]);
  await emitFor(2_000, 1_000);
  expect(await emitFor(1_000, 1_000)).toBeGreaterThan(500);
  await pass(2_000, 50);
  expect(listeners[0].received).toBe(emitter.node.metrics().broadcastsSent);
});

it('a channel passes a queue of events, and shares the link with them', async () => {
  const { emitter, listeners, emitFor, pass } = await startListeners([4], { options: { maxSendQueueBytes: 2 ** 24 } });
  let received = 0;
  listeners[0].node.channel('library').onBroadcast(() => received++);
  while (emitter.node.metrics().broadcastsRefused === 0) gossip(emitter.node, Buffer.alloc(1_000)).catch(() => {});
  await pass(1_000);
  void gossip(emitter.node, Buffer.alloc(100), 'library');
  await pass(400);
  expect(received).toBe(1);
  const before = listeners[0].received;
  await emitFor(4_000, 1_000, () => 'library');
  const share = received / (received + listeners[0].received - before);
  expect(share).toBeGreaterThan(0.4);
  expect(share).toBeLessThan(0.65);
});
