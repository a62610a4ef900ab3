import { expect, it } from 'vitest';
import { History } from '../../../lib/dashboard/history.js';
import { OverviewHistory } from '../../../lib/dashboard/overview-history.js';

/** The points of a series that is recorded at these seconds. */
function pointsAfter(...seconds) {
  const history = new History();
  return seconds.map(second => history.record([['a', { second }]], 1_000 * second)[0]).at(-1);
}

it.each([
  ['keeps a point every 2 s, and ends with the current one', [0, 1, 2, 3, 3.5], [0, 2, 3.5]],
  ['keeps five minutes', [0, 2, 4, 304], [4, 304]],
  ['starts again after a long break', [0, 2, 900], [900]],
])('a history %s', (_, recorded, kept) => {
  expect(pointsAfter(...recorded).map(({ second }) => second)).toEqual(kept);
});

it('the time axis spans 30 s at first, and then the whole history', () => {
  expect(pointsAfter(100, 115).map(({ x }) => x)).toEqual([0.5, 1]);
  expect(pointsAfter(100, 125, 200).map(({ x }) => x)).toEqual([0, 0.25, 1]);
});

it('points that are more than 30 s apart are not joined', () => {
  expect(pointsAfter(100, 130, 161).map(({ isAfterGap }) => isAfterGap)).toEqual([false, false, true]);
});

it('all series share one axis, and one without current values keeps its points', () => {
  const history = new History();
  history.record(Object.entries({ old: {}, never: undefined }), 0);
  history.record(Object.entries({ young: {} }), 50_000);
  const series = history.record(Object.entries({ young: {}, old: undefined, never: undefined }), 100_000);
  expect(series.map(points => points.map(({ x }) => x))).toEqual([[0.5, 1], [0], []]);
});

const workload = { backlog: 3 };
const figures = perSecond => ({ perSecond, errorRatio: 0.5, meanMs: 7 });
const overviewOf = ([handled, sent]) => ({
  services: [{ name: 'shop', handled: figures(handled), sent: figures(sent), workload }],
  caches: [],
});

it.each([
  ['does nothing', [0, 0], [0, 0], 'handled', [0, 0]],
  ['only sends', [0, 0], [0, 5], 'sent', [0, 5]],
  ['has handled something earlier', [2, 5], [0, 5], 'handled', [2, 0]],
])('a service that %s is charted by one side of its traffic', (_, before, now, side, rates) => {
  const history = new OverviewHistory();
  history.record(overviewOf(before), 0);
  const [service] = history.record(overviewOf(now), 15_000).services;
  expect(service).toMatchObject({ side, history: rates.map(rate => ({ ...figures(rate), ...workload })) });
});

it('a new point is due 2 s after the last', () => {
  const history = new OverviewHistory();
  expect(history.isDue(0)).toBe(true);
  history.record({ services: [], caches: [] }, 5_000);
  expect([6_999, 7_000].map(now => history.isDue(now))).toEqual([false, true]);
});
