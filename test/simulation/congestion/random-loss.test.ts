import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';
import { run } from './bottleneck-run.js';

describe.each([1, 2, 3])('random loss beside jitter, seed %i', seed => {
  it.each([
    { loss: 0.05, latencyMs: 2, sizes: [20, 20, 300, 1_500, 9_000, 70_000] },
    { loss: 0.1, latencyMs: 2, sizes: [100, 100, 100, 50_000] },
    { loss: 0.08, latencyMs: 20, sizes: [200, 4_000, 4_000, 30_000] },
  ])('does not hold events of mixed sizes back: %o', async ({ sizes, ...conditions }) => {
    const deployment = createDeployment(seed, { ...conditions, jitterMs: 2, reordering: 0.02 });
    const [emitter, listener] = await startInstances(deployment, 2);
    await deployment.pass(3_000);
    const random = new SeededRandom(seed);
    for (let i = 0; i < 500; i++) {
      emitEvents(deployment, emitter, 1, sizes[Math.floor(random.unit() * sizes.length)]);
      if (random.unit() < 1 / 3) await deployment.pass(1 + 70 * random.unit());
    }
    await deployment.pass(1_000);

    expect(listener.handled).toHaveLength(500);
    const delaysMs = deployment.events.map(({ number, emittedAt }) => listener.handledAt.get(number) - emittedAt);
    expect(delaysMs.toSorted((a, b) => a - b)[495]).toBeLessThan(500);
  });

  it('leaves a sender with a backlog most of a fast link', () => {
    expect(run({ mbits: 200, latencyMs: 20, jitterMs: 2, loss: 0.03, ms: 3_000, seed }).share).toBeGreaterThan(0.7);
  });
});
