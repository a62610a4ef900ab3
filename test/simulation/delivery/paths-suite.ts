import { expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { addHost, createSwitch, joinAll, upTo } from '../direct/switch.js';

/** Both sides of the limits for a batch, a fragment and a direct event. */
const SIZES = [20, 20, 20, 20, 200, 200, 950, 1_050, 5_000];
const LARGE_SIZES = [65_000, 70_000];

/** The number of listeners and bystanders. Beyond 16 listeners events are gossiped, and beyond 64 in any cluster. */
function shapeOf(seed: number) {
  if (seed % 100 === 0) return [64 + ((seed / 100) % 2), 68];
  return [
    [3, 1],
    [17, 1],
    [5, 0],
    [1, 2],
    [16, 0],
    [2, 0],
  ][seed % 6];
}

/** One emitter sends `wide.*` to all listeners, `narrow` to one of them, and both to a queue group. */
async function run(seed: number) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const hosts = createSwitch(seed, pick([0.25, 2, 20]));
  const [size, others] = shapeOf(seed);
  const [load, handlerMs, loss] = [
    pick(['loop', 'steady', 'burst', 'script']),
    pick([0, 0, 15]),
    pick([0, 0.01, 0.05]),
  ];
  const work = () => (handlerMs > 0 ? hosts.sleep(handlerMs) : undefined);
  const both = { 'wide.*': work, narrow: work };
  const add = (handlers, queue?) =>
    addHost(hosts, handlers, { server: { concurrency: handlerMs ? 2 : undefined, queue } });
  const [listeners, workers, bystanders] = [[], [], []];
  for (const i of upTo(size)) listeners.push(await add(i === 0 ? both : { 'wide.*': work }));
  for (const _ of upTo(others)) bystanders.push(await add({ other: null }));
  for (const _ of upTo(pick([0, 1, 3]))) workers.push(await add(both, 'workers'));
  if (load === 'script') await joinAll(hosts);
  const emitter = await add({});
  if (load !== 'script') await joinAll(hosts);
  hosts.loss = loss;

  const patterns = upTo(size > 20 ? 40 : handlerMs ? 250 : 80).map(id =>
    pick(['wide.a', `wide.${id}`, 'wide.b', 'narrow']),
  );
  const state = { isDone: false, newcomer: undefined };
  const emitting = (async () => {
    for (const [id, pattern] of patterns.entries()) {
      if (id === 10) state.newcomer = await add(both);
      const emitted = emitter.emit(pattern, id, pick(id < 60 && id % 15 === 0 ? LARGE_SIZES : SIZES));
      if (load === 'loop') await emitted;
      if (load === 'steady') await hosts.sleep(pick([1, 10]));
    }
    if (load === 'script') await emitter.node.close();
  })().finally(() => (state.isDone = true));
  while (!state.isDone) await hosts.pass(5);
  await emitting;
  await hosts.pass(5_000, 15);
  await hosts.pass(10_000, 100);
  const label = `${size} listeners, ${workers.length} workers, ${load}, ${handlerMs} ms, loss ${loss}`;
  return {
    emitter,
    listeners,
    workers,
    bystanders,
    newcomer: state.newcomer,
    patterns,
    isLimited: handlerMs > 0,
    label,
  };
}

const sorted = ids => ids.toSorted((a, b) => a - b);

export function testPaths(seeds: number[]) {
  it.each(seeds)('keeps the same promises for direct, gossiped and group events, seed %i', async seed => {
    const { emitter, listeners, workers, bystanders, newcomer, patterns, isLimited, label } = await run(seed);
    const all = upTo(patterns.length);
    const isWide = id => patterns[id] !== 'narrow';

    // Each listener, and one member of the group, handles each event once.
    for (const [i, { ids }] of listeners.entries())
      expect(sorted(ids()), `${label}`).toEqual(i === 0 ? all : all.filter(isWide));
    expect(sorted(workers.flatMap(({ ids }) => ids())), `${label}`).toEqual(workers.length > 0 ? all : []);
    // A joining listener gets all events after its first, or is told.
    const joined = newcomer.missed.length > 0 ? [] : sorted(newcomer.ids());
    expect(joined, `${label}`).toEqual(all.slice(joined[0] ?? Infinity));
    // Handlers start in order, with ascending sequences. A concurrency limit keeps the order for each handler only.
    const findLate = ({ got }) => {
      const events = got.filter(({ id }) => !isLimited || isWide(id));
      const late = events.filter(
        ({ id, sequence }, i) => id <= events[i - 1]?.id || sequence <= events[i - 1]?.sequence,
      );
      return late.map(({ id }) => id);
    };
    expect([...listeners, newcomer].flatMap(findLate), `${label}`).toEqual([]);
    // An event that moves from one worker's backlog to another loses its place.
    // After the emitter has closed, the workers own its events, and so count the moves.
    const moves = [emitter, ...workers].map(({ node }) => node.metrics().groupEventsRerouted);
    const moved = isLimited ? moves.reduce((a, b) => a + b) : 0;
    expect(workers.flatMap(findLate).length, `${label}`).toBeLessThanOrEqual(moved);
    // Nobody reports a loss, and no emit waits for more than a second.
    expect(
      [...listeners, ...workers, ...bystanders].flatMap(({ missed }) => missed),
      `${label}`,
    ).toEqual([]);
    expect(emitter.node.metrics(), `${label}`).toMatchObject({ groupEventsLost: 0, broadcastsUndelivered: 0 });
    expect(emitter.node.isClosed ? 0 : emitter.longestEmitMs, `${label}`).toBeLessThan(1_050);
  });
}
