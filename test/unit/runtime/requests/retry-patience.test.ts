import { expect, it } from 'vitest';
import { RetryBudget } from '../../../../lib/runtime/requests/retry-budget.js';

/** How many of 100 repeats from member `a` to member `b` are admitted. */
const admitted = (budget, now, routeOf = _i => 'route') =>
  Array.from({ length: 100 }, (_, i) => budget.admit(routeOf(i), 'a', 'b', now)).filter(Boolean).length;

/** Member `a` has had these silences, and is silent again from `since`. */
function after(silences, since) {
  const budget = new RetryBudget();
  for (const [from, to] of silences) {
    budget.pathChanged('a', 'silent', from);
    budget.pathChanged('a', 'cut', to - 1);
    budget.pathChanged('a', 'responsive', to);
  }
  budget.pathChanged('a', 'silent', since);
  return budget;
}

it.each([
  ['ten times as long as the last one', [[1_000, 1_500]], 1_500, 5_000],
  ['20 s at most', [[1_000, 9_000]], 9_000, 20_000],
  ['a second less for every four that have passed', [[1_000, 1_500]], 3_500, 4_500],
  [
    'no less after a second, shorter one',
    [
      [1_000, 2_000],
      [2_000, 2_100],
    ],
    6_000,
    9_000,
  ],
])('repeats are free once a silence is %s', (_, silences, since, patienceMs) => {
  expect([-1, 0].map(ms => admitted(after(silences, since), since + patienceMs + ms))).toEqual([10, 100]);
});

it('a route and the new routes together save at most ten repeats each', () => {
  const budget = after([[0, 500]], 500);
  budget.admit('route', 'a', 'b', 500);
  for (let i = 0; i < 1_000; i++) for (const route of ['route', 'new']) budget.earn(route);
  expect([admitted(budget, 500), admitted(budget, 500, String)]).toEqual([10, 10]);
  for (let i = 0; i < 101; i++) budget.earn('new');
  expect([admitted(budget, 500), admitted(budget, 500, i => `new ${i}`)]).toEqual([0, 2]);
});
