import { mergeRows, type RowOfRuns, type SavedRun } from '../saved-runs.js';

/** The part of the page that shows one benchmark. */
export interface Section<Result> {
  /** As in `npm run bench -- <name>`. */
  readonly name: string;
  /** What follows the name in the command of the saved runs. */
  readonly options?: string;
  readonly title: string;
  /** Whether a saved run has figures for this section. By default, all have. */
  shows?(run: Result): boolean;
  /** For a benchmark that repeats itself, and saves several runs in one line. */
  countRuns?(runs: readonly Result[]): number;
  /** The paragraphs with the method and the tables. There is at least one run. */
  body(runs: readonly (Result & SavedRun)[]): string[];
}

export function mostRuns(rows: readonly RowOfRuns[]): number {
  return Math.max(...mergeRows(rows).map(({ runs }) => runs.length));
}
