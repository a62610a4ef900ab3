import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances } from '../../support/nodes/deployment.js';

describe.each([
  ['direct', false],
  ['gossiped', true],
])('%s events', (_path, isGossipOnly) => {
  async function start(count: number) {
    const deployment = createDeployment(1, { latencyMs: 1 }, { isGossipOnly, patterns: ['p1'] });
    deployment.nextPattern = () => 'p1';
    const [emitter, listener] = await startInstances(deployment, count);
    await deployment.pass(3_000);
    return { deployment, emitter, listener };
  }

  it.each(['close', 'crash'])('count in broadcastsUndelivered after a %s of the only other member', async how => {
    const { deployment, emitter, listener } = await start(2);
    listener[how]();
    await deployment.pass(1_000);
    emitEvents(deployment, emitter, 7);
    await deployment.pass(60_000);
    expect(emitter.node.metrics().broadcastsUndelivered).toBe(7);
  });

  it.each([0, 0.1])('raise repairsRequested only if packets are lost (loss: %f)', async loss => {
    const { deployment, emitter, listener } = await start(2);
    deployment.network.conditions = () => ({ latencyMs: 1, loss });
    emitEvents(deployment, emitter, 200, 1_000);
    await deployment.pass(5_000);
    expect(listener.handled).toHaveLength(200);
    expect(listener.node.metrics().repairsRequested > 0).toBe(loss > 0);
  });

  it.each([100_000, 900_000])('raise messageLost and missed if the emitter crashes during %i bytes', async bytes => {
    const { deployment, emitter, listener } = await start(3);
    const lost = [];
    listener.node.on('messageLost', message => lost.push(message));
    const { bytesReceived } = listener.node.metrics();
    emitEvents(deployment, emitter, 1, bytes);
    await deployment.network.runUntil(() => listener.node.metrics().bytesReceived > bytesReceived + 5_000, 1_000);
    emitter.crash();
    await deployment.pass(60_000);
    expect(lost).toMatchObject([{ origin: { id: emitter.node.id }, reason: 'stalled' }]);
    expect(lost[0].missingSegments).toBeLessThan(lost[0].segments);
    expect([listener.handled, listener.missed.at(-1)?.reason]).toEqual([[], 'lost']);
  });
});
