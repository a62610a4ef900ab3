import { mean } from '../../../support/processes/distribution.js';
import { type Column, COLUMNS, type Figures } from './figures.js';

/** By the number of further seeds, the value of Student's t that chance exceeds once in 1,000 times. */
const CRITICAL_T: Readonly<Record<number, number>> = { 5: 7.17, 8: 4.79, 12: 4.02, 16: 3.73, 24: 3.48 };
export const MAX_SEEDS = 25;
/** A further warning on a few seeds is not worth confirming. */
const MIN_DIFFERENCE = 0.5;

/** A suspected column needs more seeds. */
export type Verdict = 'fine' | 'suspected' | 'confirmed';

/** The geometric mean, so that one extreme seed does not decide. It is shifted by one, because figures can be zero. */
export function averageOf(runs: readonly Figures[], column: Column): number | undefined {
  if (runs.some(run => run[column] === undefined)) return undefined;
  return Math.expm1(mean(runs.map(run => Math.log1p(run[column]!))));
}

/** Whether the average is worse than the column allows. Both sides have the runs of the same seeds. */
function looksWorse(before: readonly Figures[], after: readonly Figures[], column: Column): boolean {
  const was = averageOf(before, column);
  const is = averageOf(after, column);
  if (was === undefined || is === undefined) return false;
  if (!COLUMNS[column].countsEverySeed && Math.abs(is - was) < MIN_DIFFERENCE) return false;
  return !COLUMNS[column].allows(is, was) && mean(setbacksOf(before, after, column)) > 1e-9;
}

/** A paired t-test. The first seed raised the suspicion, and so is no evidence for it. */
export function verdictOf(before: readonly Figures[], after: readonly Figures[], column: Column): Verdict {
  if (!looksWorse(before, after, column)) return 'fine';
  const setbacks = setbacksOf(before, after, column).slice(1);
  const critical = CRITICAL_T[setbacks.length];
  if (critical === undefined) return 'suspected';
  const meanSetback = mean(setbacks);
  const standardError = Math.sqrt(mean(setbacks.map(each => (each - meanSetback) ** 2)) / (setbacks.length - 1));
  if (meanSetback > critical * standardError) return 'confirmed';
  const mayBeRareLoss = COLUMNS[column].countsEverySeed && setbacks.every(each => each >= 0);
  return mayBeRareLoss || meanSetback > standardError ? 'suspected' : 'fine';
}

/** For each seed, the logarithm of the factor by which the column got worse. */
function setbacksOf(before: readonly Figures[], after: readonly Figures[], column: Column): number[] {
  const sign = COLUMNS[column].isHigherBetter ? -1 : 1;
  return after.map((run, i) => sign * (Math.log1p(run[column]!) - Math.log1p(before[i]![column]!)));
}
