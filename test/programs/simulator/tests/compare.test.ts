import { describe, expect, it } from 'vitest';
import { compareOnAllSeeds, compareRow, comparisonText, isWorse } from '../compare/comparison.js';
import { typicalOf, worseColumns, worstOf } from '../compare/figures.js';
import { readSavedFigures } from '../compare/saved-figures.js';
import { SCENARIOS } from '../compare/scenarios/index.js';
import { CPUS, KINDS, LINK_DIMENSIONS, PRESSURE } from '../compare/scenarios/pressure.js';
import { ANY, Deliveries } from '../nodes/deliveries.js';

const BEFORE = {
  lost: 8,
  lostSilently: 0,
  p50Ms: 8,
  p99Ms: 100,
  emitMs: 0,
  bytes: 1e6,
  zoneBytes: 40_000,
  datagrams: 400,
  warnings: 0,
};
const LIMITS = { ...BEFORE, p50Ms: 12, p99Ms: 130, emitMs: 1, bytes: 1_260_000, zoneBytes: 60_000, datagrams: 600 };

const sourceOf = changes => async (_name, seeds) => typicalOf(seeds.map(seed => ({ ...BEFORE, ...changes[seed] })));
const compare = (...changes) => compareRow('row', sourceOf([]), sourceOf(changes), [0, 1, 2]);
const listener = (times = {}) => ({ missedAt: -Infinity, stoppedAt: Infinity, ...times });

const wordsOf = ({ name }) => name.split(' ');

function missingPairs(dimensions, scenarios) {
  const words = dimensions.map(Object.keys);
  const rows = scenarios.map(wordsOf);
  const pairs = words.flatMap((some, i) =>
    some.flatMap(a =>
      words
        .slice(i + 1)
        .flat()
        .map(b => [a, b]),
    ),
  );
  const missing = pairs.filter(pair => !rows.some(row => pair.every(word => row.includes(word))));
  return missing.map(pair => pair.join(' '));
}

describe('the table of scenarios', () => {
  it('covers every pair of values under pressure', () => {
    expect(missingPairs([KINDS, ...LINK_DIMENSIONS], PRESSURE)).toEqual([]);
    expect(missingPairs([KINDS, CPUS], PRESSURE)).toEqual([]);
    const known = [KINDS, ...LINK_DIMENSIONS, CPUS].flatMap(Object.keys);
    expect(new Set(PRESSURE.flatMap(wordsOf))).toEqual(new Set(['pressure', ...known]));
  });

  it('disturbs the rows with a shared CPU or room on their link', () => {
    const disturbed = SCENARIOS.filter(({ undisturbedLoad }) => undisturbedLoad !== undefined);
    expect(disturbed).toEqual(PRESSURE.filter(({ name }) => /40%|75%|shared-cpu/.test(name)));
  });

  it('has saved figures for each row', () => {
    expect([...readSavedFigures().keys()]).toEqual(SCENARIOS.map(({ name }) => name));
  });
});

describe('the comparison', () => {
  it.each(Object.keys(LIMITS))('allows %s up to its limit', column => {
    expect(worseColumns(BEFORE, { ...LIMITS, [column]: LIMITS[column] + 1 })).toEqual([column]);
  });

  it('accepts a row that is slow on one seed of three', async () => {
    expect(isWorse(await compare({ p99Ms: 900 }))).toBe(false);
  });

  it('lists a row that is slow on two seeds of three', async () => {
    const row = await compare({ p99Ms: 900 }, {}, { p99Ms: 700 });
    expect(comparisonText([row], 'old', 'new')).toContain('1 of 1 rows are worse.\n  row: p99 ms 100 -> 700\n');
  });

  it('rejects a row that loses more on one seed', async () => {
    expect(isWorse(await compare({ lost: 9 }))).toBe(true);
  });

  it('allows a quarter fewer deliveries', () => {
    expect(worseColumns({ delivered: 100 }, { delivered: 75 })).toEqual([]);
    expect(worseColumns({ delivered: 100 }, { delivered: 74 })).toEqual(['delivered']);
  });

  it('saves the fewest deliveries as the worst', () => {
    expect(worstOf([{ delivered: 7 }, { delivered: 5 }, { delivered: 9 }])).toEqual({ delivered: 5 });
  });

  it('allows a load change of 15 %, whatever the earlier figure', () => {
    expect(worseColumns({ loadChange: 0 }, { loadChange: 15 })).toEqual([]);
    expect(worseColumns({ loadChange: 200 }, { loadChange: 16 })).toEqual(['loadChange']);
  });

  it('finds a lasting load change on a later seed when it runs all seeds', async () => {
    const after = sourceOf([{ loadChange: 1 }, { loadChange: 1 }, { loadChange: 200 }]);
    expect(isWorse(await compareRow('row', sourceOf([]), after, [0, 1, 2]))).toBe(false);
    const row = await compareOnAllSeeds('row', sourceOf([]), after, [0, 1, 2]);
    expect(comparisonText([row], 'old', 'new')).toContain('row: load change % - -> 200\n');
  });

  it('allows a quarter more loads, plus ten', () => {
    expect(worseColumns({ loads: 100 }, { loads: 135 })).toEqual([]);
    expect(worseColumns({ loads: 100 }, { loads: 136 })).toEqual(['loads']);
  });

  it('rejects an unfinished job or a stale read on one seed', () => {
    const good = { staleReads: 0, finishedJobs: 15 };
    expect(worseColumns(good, good)).toEqual([]);
    const after = typicalOf([good, { staleReads: 1, finishedJobs: 14 }, good]);
    expect(worseColumns(good, after)).toEqual(['staleReads', 'finishedJobs']);
  });

  it.each([
    ['lists a known fault without failing', { p99Ms: 900 }, false, 'Known fault in "row": p99 ms 100 -> 900'],
    ['rejects a further fault beside a known one', { p99Ms: 900, lost: 9 }, true, 'row: lost 8 -> 9'],
    ['says when a known fault is fixed', {}, false, 'Known fault in "row": fixed'],
  ])('%s', async (_, change, fails, line) => {
    const row = await compareRow('row', sourceOf([]), sourceOf([change]), [0], ['p99Ms']);
    expect(isWorse(row)).toBe(fails);
    expect(comparisonText([row], 'old', 'new')).toContain(line);
  });

  it('rejects a figure that is not a number', () => {
    expect(worseColumns({ p99Ms: 1 }, { p99Ms: NaN, loadChange: NaN })).toEqual(['p99Ms', 'loadChange']);
  });
});

describe('Deliveries', () => {
  it.each([
    ['was not told', {}, 1, 1],
    ['raised missed before the emit', { missedAt: 99 }, 1, 1],
    ['raised missed after the emit', { missedAt: 101 }, 1, 0],
    ['stopped soon after the emit', { stoppedAt: 2_100 }, 0, 0],
    ['stopped later', { stoppedAt: 2_101 }, 1, 1],
  ])('counts the loss at a listener that %s', (_, times, lost, lostSilently) => {
    const clock = { now: 100 };
    const deliveries = new Deliveries(clock);
    const healthy = listener();
    const id = deliveries.expect([healthy, listener(times)]);
    clock.now += 7;
    deliveries.recordArrival(id, healthy);
    deliveries.recordArrival(id, healthy);
    expect(deliveries.figures(0)).toEqual({ lost, lostSilently, p50Ms: 7, p99Ms: 7 });
  });

  it('does not call a loss silent if the call failed or the emitter counted it', () => {
    const deliveries = new Deliveries({ now: 0 });
    for (let i = 0; i < 5; i++) deliveries.expect([ANY]);
    deliveries.recordFailure(0);
    expect(deliveries.figures(1)).toMatchObject({ lost: 5, lostSilently: 3 });
  });
});
