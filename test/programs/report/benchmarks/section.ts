import type { SavedRun } from '../saved-runs.js';

/** The part of the page that shows one benchmark. */
export interface Section<Result> {
  /** As in `npm run bench -- <name>`. */
  readonly name: string;
  readonly title: string;
  /** The paragraphs with the method and the tables. There is at least one run. */
  body(runs: readonly (Result & SavedRun)[]): string[];
}
