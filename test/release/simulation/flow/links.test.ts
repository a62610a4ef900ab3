import { expect, it } from 'vitest';
import { seedsUpTo } from '../../../support/seeds.js';
import { problemsOf, startListeners } from '../../../simulation/flow/listeners.js';

it.each(seedsUpTo(6))('awaited broadcasts lose nothing on links that differ threefold, seed %i', async seed => {
  const nodes = [4, 7, 12, 20, 5][seed % 5];
  const bytes = [1_000, 100, 300, 20_000][seed % 4];
  // Every second cluster has only one slow listener, which is then far from the median.
  const mbits = Array.from({ length: nodes - 1 }, (_, i) => (seed % 2 === 0 ? [9, 6, 3][i % 3] : i === 2 ? 3 : 9));
  const { emitter, listeners, emitFor, pass } = await startListeners(mbits, {
    seed,
    latencyMs: [0.25, 10, 1][seed % 3],
  });
  const sent = await emitFor(12_000, bytes);
  await pass(10_000, 50);
  expect(listeners.map(({ received }) => sent - received)).toEqual(mbits.map(() => 0));
  expect(problemsOf(emitter, ...listeners)).toEqual([]);
  // A third of what the slowest link carries.
  expect(sent * bytes).toBeGreaterThan(1_500_000);
});

it.each([6, 19])('one of %i listeners, whose link is full, gets few duplicates of large events', async length => {
  const mbits = Array.from({ length }, (_, i) => (i === 2 ? 3 : 9));
  const shares = [];
  for (const seed of [1, 2, 3, 4, 5]) {
    const { listeners, emitFor } = await startListeners(mbits, { seed, latencyMs: 0.25 });
    await emitFor(8_000, 20_000);
    const { segmentsDuplicate, segmentsReceived } = listeners[2].node.metrics();
    shares.push(segmentsDuplicate / segmentsReceived);
  }
  // One run lies anywhere between 5 and 40 %.
  expect(shares.reduce((a, b) => a + b) / shares.length).toBeLessThan(0.33);
});

const zoneCases = seedsUpTo(3).flatMap(seed => [2, 15, Infinity].map(every => ({ seed, every })));

it.each(zoneCases)(
  'a zone behind a full link loses no restricted event (unrestricted: 1 in $every, seed $seed)',
  async ({ seed, every }) => {
    const zones = ['a', 'a', 'c', 'b', 'b', 'b', 'b', 'b'];
    const { emitter, listeners, emitFor, pass } = await startListeners([30, 3, 3, 3, 3, 3, 3], { zones, seed });
    const sent = await emitFor(8_000, 1_000, index => ((index + 1) % every === 0 ? undefined : ['c']));
    await pass(5_000, 50);
    expect(listeners[1].received).toBe(sent);
    expect(problemsOf(emitter, ...listeners)).toEqual([]);
    // The link carries 2,800 in that time, but up to half can be copies from the other zone.
    expect(sent).toBeGreaterThan(1_300);
  },
);
