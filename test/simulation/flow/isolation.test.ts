import { expect, it } from 'vitest';
import { problemsOf, startListeners } from './listeners.js';

const SMALL_CACHE = { repairCache: { maxBytes: 2 ** 20 }, maxMessageBytes: 65_536 };

it.each([
  ['half the rate of the stream', [100, 100, 0.8]],
  ['a tenth of the rate of the stream', [100, 100, 0.16]],
  ['half the rate of the stream, like most others', [100, 0.8, 0.8]],
])('a listener with %s delays no event, and is left behind once', async (_name, mbits) => {
  const { emitter, listeners, promises, streamFor } = await startListeners(mbits, { options: SMALL_CACHE });
  const sent = await streamFor(20_000);
  expect(listeners[0].received).toBe(sent);
  expect(listeners[0].longestMs).toBeLessThan(50);
  expect(promises.longestMs).toBeLessThan(1_050);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(mbits.filter(rate => rate < 1).length);
});

it('a listener that is cut off in spells delays no event', async () => {
  const { listeners, rates, promises, streamFor } = await startListeners([100, 100, 100], { options: SMALL_CACHE });
  for (let spell = 0; spell < 8; spell++) {
    rates[3] = 0;
    await streamFor(2_000);
    rates[3] = 2;
    await streamFor(200);
  }
  expect(listeners[0].received).toBe(8 * 440);
  expect(listeners[0].longestMs).toBeLessThan(50);
  expect(promises.longestMs).toBeLessThan(1_050);
});

it('a listener that was left behind is followed again when it has caught up', async () => {
  const { emitter, listeners, rates, emitFor, streamFor, pass } = await startListeners([6, 6, 0.3]);
  await emitFor(5_000, 1_000);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(1);
  rates[3] = 6;
  await streamFor(15_000);
  rates[3] = 2;
  const before = listeners[2].received;
  const sent = await emitFor(6_000, 1_000);
  await pass(2_500, 50);
  expect(listeners[2].received - before).toBe(sent);
});

it('members on slow links that listen to nothing delay neither events nor promises', async () => {
  const { emitter, listeners, promises, streamFor } = await startListeners([100, 0.5, 0.5, 0.5, 0.5]);
  for (const { stop } of listeners.slice(1)) stop();
  const sent = await streamFor(10_000);
  expect(listeners[0].received).toBe(sent);
  expect(listeners[0].longestMs).toBeLessThan(50);
  expect(promises.longestMs).toBeLessThan(50);
  expect([emitter.node.metrics().backpressureMs, emitter.warnings]).toEqual([0, []]);
});

it('a burst of 100,000 unawaited broadcasts arrives whole on links that differ threefold', async () => {
  const { emitter, listeners, emit, pass } = await startListeners([300, 300, 100]);
  const payload = Buffer.alloc(300);
  for (let i = 0; i < 100_000; i++) void emit(payload);
  await pass(4_000, 10);
  expect(listeners.map(({ received }) => received)).toEqual([100_000, 100_000, 100_000]);
  expect(problemsOf(emitter, ...listeners)).toEqual([]);
});
