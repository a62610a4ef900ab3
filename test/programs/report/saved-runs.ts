import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Environment } from '../bench/environment.js';
import { distinct, groupBy } from './text.js';

/** From the root of the repository. */
export const RESULTS = 'test/programs/report/results';

export interface SavedRun {
  readonly environment: Environment;
  readonly isQuick?: boolean;
}

/** A directory with a file `<name>.jsonl` for each benchmark, and one run in each line. */
export class SavedRuns {
  constructor(private readonly directory: string) {}

  read<Result>(name: string): (Result & SavedRun)[] {
    const file = this.fileOf(name);
    if (!existsSync(file)) return [];
    return readFileSync(file, 'utf8')
      .split('\n')
      .flatMap((line, index) => {
        try {
          return line === '' ? [] : [JSON.parse(line) as Result & SavedRun];
        } catch (cause) {
          throw new Error(`Line ${index + 1} of ${file} is not JSON. Save runs with "npm run --silent".`, { cause });
        }
      });
  }

  private fileOf(name: string): string {
    return join(this.directory, `${name}.jsonl`);
  }
}

export interface RowOfRuns {
  readonly name: string;
  readonly runs: readonly unknown[];
}

/** Joins the runs of rows with the same name, so that a benchmark can be saved in parts. */
export function mergeRows<Row extends RowOfRuns>(rows: readonly Row[]): Row[] {
  return groupBy(rows, row => row.name).map(same => ({ ...same[0]!, runs: same.flatMap(row => row.runs) }));
}

/** Names every release, commit, runtime and processor that the runs were made on. */
export function provenance(runs: readonly SavedRun[]): string {
  const valuesOf = (field: keyof Environment) => distinct(runs.map(({ environment }) => String(environment[field])));
  const all = (field: keyof Environment) => new Intl.ListFormat('en-GB').format(valuesOf(field));
  const commits = `${valuesOf('commit').length > 1 ? 'commits' : 'commit'} ${all('commit')}`;
  const warning = runs.some(({ isQuick }) => isQuick) ? ' **These are quick runs, too noisy to cite.**' : '';
  return `Measured on ${all('library')} (${commits}) with ${all('node')}, on ${all('processor')}.${warning}`;
}
