import { textTable } from '../../bench/text-table.js';
import { type Column, COLUMN_NAMES, COLUMNS, type Figures, worseColumns } from './figures.js';

/** Gives the figures of a row over these seeds. */
export type Source = (name: string, seeds: readonly number[]) => Promise<Figures>;

export interface Row {
  readonly name: string;
  readonly seeds: number;
  readonly before: Figures;
  readonly after: Figures;
  /** These columns do not make the row worse. */
  readonly knownFaults: readonly Column[];
}

export function isWorse({ before, after, knownFaults }: Row): boolean {
  return worseColumns(before, after).some(column => !knownFaults.includes(column));
}

export async function compareOnAllSeeds(
  name: string,
  before: Source,
  after: Source,
  seeds: readonly number[],
  knownFaults: readonly Column[] = [],
): Promise<Row> {
  return { name, seeds: seeds.length, before: await before(name, seeds), after: await after(name, seeds), knownFaults };
}

/** Runs the first seed, and the others only if the row looks worse, which may be bad luck. */
export async function compareRow(
  name: string,
  before: Source,
  after: Source,
  seeds: readonly number[],
  knownFaults: readonly Column[] = [],
): Promise<Row> {
  const first = await compareOnAllSeeds(name, before, after, seeds.slice(0, 1), knownFaults);
  return isWorse(first) ? compareOnAllSeeds(name, before, after, seeds, knownFaults) : first;
}

const text = (value: number | undefined): string => value?.toLocaleString('en-US') ?? '-';

/** Two lines for each row, and then lists of the rows that are worse or have a known fault. */
export function comparisonText(rows: readonly Row[], beforeLabel: string, afterLabel: string): string {
  const columns = COLUMN_NAMES.filter(column => rows.some(({ after }) => column in after));
  const head = ['', 'seeds', '', ...columns.map(column => COLUMNS[column].title)];
  const lines = rows.flatMap(({ name, seeds, before, after }) => {
    const marked = worseColumns(before, after);
    return [
      [name, String(seeds), beforeLabel, ...columns.map(column => text(before[column]))],
      ['', '', afterLabel, ...columns.map(column => (marked.includes(column) ? '!' : '') + text(after[column]))],
    ];
  });
  const worse = rows.filter(isWorse).map(row => `  ${row.name}: ${changesOf(row)}\n`);
  const known = rows
    .filter(row => row.knownFaults.length > 0 && !isWorse(row))
    .map(row => `Known fault in "${row.name}": ${changesOf(row) || 'fixed. Delete its line in known-faults.ts.'}\n`);
  return `${textTable(head, lines)}\n${worse.length} of ${rows.length} rows are worse.\n${[...worse, ...known].join('')}`;
}

function changesOf({ before, after }: Row): string {
  return worseColumns(before, after)
    .map(column => `${COLUMNS[column].title} ${text(before[column])} -> ${text(after[column])}`)
    .join('; ');
}
