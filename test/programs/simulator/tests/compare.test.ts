import { describe, expect, it } from 'vitest';
import { compareRow, comparisonText, isWorse } from '../compare/comparison.js';
import { typicalOf, worseColumns } from '../compare/figures.js';
import { readSavedFigures } from '../compare/saved-figures.js';
import { SCENARIOS } from '../compare/scenarios/index.js';
import { DIMENSIONS, PAIRS } from '../compare/scenarios/pairs.js';
import { ANY, Deliveries } from '../nodes/deliveries.js';

const BEFORE = { lost: 8, lostSilently: 0, p50Ms: 8, p99Ms: 100, emitMs: 0, bytes: 1e6, datagrams: 400, warnings: 0 };
const LIMITS = { ...BEFORE, p50Ms: 12, p99Ms: 130, emitMs: 1, bytes: 1_260_000, datagrams: 600 };

const sourceOf = changes => async (_name, seeds) => typicalOf(seeds.map(seed => ({ ...BEFORE, ...changes[seed] })));
const compare = (...changes) => compareRow('row', sourceOf([]), sourceOf(changes), [0, 1, 2]);
const listener = (times = {}) => ({ missedAt: -Infinity, stoppedAt: Infinity, ...times });

describe('the table of scenarios', () => {
  it('covers every pair of values that the API allows', () => {
    const words = DIMENSIONS.map(Object.keys);
    const rows = PAIRS.map(({ name }) => name.split(' '));
    const pairs = words.flatMap((some, i) =>
      some.flatMap(a =>
        words
          .slice(i + 1)
          .flat()
          .map(b => [a, b]),
      ),
    );
    const missing = pairs.filter(pair => !rows.some(row => pair.every(word => row.includes(word))));
    expect(missing.map(pair => pair.join(' '))).toEqual([
      'cache 20kB',
      'cache 500kB',
      'cache one',
      'cache several',
      'cache slow',
      'request ids',
    ]);
    expect(rows.flatMap(row => row.filter((word, i) => !words[i].includes(word)))).toEqual([]);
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
