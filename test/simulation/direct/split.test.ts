import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, startInstances, unhandledIn } from '../../support/nodes/deployment.js';

/** Only `listeners` handle `p1`. `split()` cuts them off, and waits until the emitter has them as down. */
async function start(listenerCount = 2) {
  const deployment = createDeployment(1, {}, { patterns: [] });
  deployment.nextPattern = () => 'p1';
  const listeners = [];
  for (let i = 0; i < listenerCount; i++) listeners.push(await deployment.start({ patterns: ['p1'] }));
  const [emitter, ...bystanders] = (await startInstances(deployment, 4)).slice(listenerCount);
  await deployment.pass(5_000);
  async function split(cutOff = listeners) {
    deployment.network.partition(cutOff.map(({ host }) => host));
    expect(await deployment.until(() => cutOff.every(({ node }) => !emitter.members.has(node.id)))).toBe(true);
  }
  async function emitFor(seconds: number) {
    for (let i = 0; i < seconds; i++) {
      emitEvents(deployment, emitter);
      await deployment.pass(1_000);
    }
  }
  async function heal() {
    deployment.network.heal();
    expect(await deployment.until(() => deployment.isWhole)).toBe(true);
    await deployment.pass(15_000);
  }
  return { deployment, emitter, listeners, bystanders, split, emitFor, heal };
}

describe('an emitter that crashes during a split', () => {
  it.each([
    { hasEmitted: false, seconds: 2 },
    { hasEmitted: true, seconds: 5 },
    { hasEmitted: true, seconds: 45 },
  ])('leaves no listener without its events or missed: %o', async ({ hasEmitted, seconds }) => {
    const { deployment, emitter, listeners, bystanders, split, emitFor, heal } = await start();
    // The listeners get this event, and are cut off before they confirm it.
    if (hasEmitted) await emitFor(1);
    await split();
    await emitFor(seconds);
    emitter.crash();
    await heal();
    const isInformed = ({ handled, missed }) => handled.length === deployment.events.length || missed.length > 0;
    expect(listeners.map(isInformed)).toEqual([true, true]);
    expect(bystanders.flatMap(({ missed }) => missed)).toEqual([]);
  });

  it('leaves word of events that expired while it reached nobody', async () => {
    const { deployment, emitter, listeners, bystanders, split, emitFor, heal } = await start();
    await split([...listeners, ...bystanders]);
    await emitFor(1);
    await deployment.pass(40_000);
    deployment.network.heal();
    await split();
    expect(await deployment.until(() => emitter.members.size === bystanders.length)).toBe(true);
    await deployment.pass(5_000);
    emitter.crash();
    await heal();
    expect(listeners.map(({ missed }) => missed.length > 0)).toEqual([true, true]);
  });

  it('has its events passed on by a listener on its side', async () => {
    const { deployment, emitter, listeners, split, emitFor, heal } = await start(3);
    await emitFor(1);
    await split(listeners.slice(1));
    await emitFor(5);
    emitter.crash();
    await heal();
    expect(listeners.map(({ handled }) => handled.length)).toEqual([6, 6, 6]);
    expect(unhandledIn(deployment)).toEqual([]);
  });
});

describe('listeners that are down', () => {
  it.each([1, 6])('cost one gossiped message, however long the emitter continues: %i of them', async count => {
    const { emitter, split, emitFor } = await start(count);
    await split();
    const before = emitter.node['engine'].lastSequence;
    await emitFor(50);
    expect(emitter.node['engine'].lastSequence - before).toBe(1);
  });

  it('get all events without missed after a short split', async () => {
    const { listeners, split, emitFor, heal } = await start();
    await split();
    await emitFor(5);
    await heal();
    expect(listeners.map(({ handled }) => handled.length)).toEqual([5, 5]);
    expect(listeners.flatMap(({ missed }) => missed)).toEqual([]);
  });
});
