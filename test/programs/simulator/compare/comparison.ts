import { textTable } from '../../bench/text-table.js';
import { COLUMN_NAMES, COLUMNS, type Figures, worseColumns } from './figures.js';

/** Gives the figures of a row over these seeds. */
export type Source = (name: string, seeds: readonly number[]) => Promise<Figures>;

export interface Row {
  readonly name: string;
  readonly seeds: number;
  readonly before: Figures;
  readonly after: Figures;
}

export const isWorse = ({ before, after }: Row): boolean => worseColumns(before, after).length > 0;

export async function compareOnAllSeeds(
  name: string,
  before: Source,
  after: Source,
  seeds: readonly number[],
): Promise<Row> {
  return { name, seeds: seeds.length, before: await before(name, seeds), after: await after(name, seeds) };
}

/** Runs the first seed, and the others only if the row looks worse, which may be bad luck. */
export async function compareRow(name: string, before: Source, after: Source, seeds: readonly number[]): Promise<Row> {
  const first = await compareOnAllSeeds(name, before, after, seeds.slice(0, 1));
  return isWorse(first) ? compareOnAllSeeds(name, before, after, seeds) : first;
}

const text = (value: number | undefined): string => value?.toLocaleString('en-US') ?? '-';

/** Two lines for each row, and then a list of the rows that are worse. */
export function comparisonText(rows: readonly Row[], beforeLabel: string, afterLabel: string): string {
  const head = ['', 'seeds', '', ...COLUMN_NAMES.map(column => COLUMNS[column].title)];
  const lines = rows.flatMap(({ name, seeds, before, after }) => {
    const marked = worseColumns(before, after);
    return [
      [name, String(seeds), beforeLabel, ...COLUMN_NAMES.map(column => text(before[column]))],
      ['', '', afterLabel, ...COLUMN_NAMES.map(column => (marked.includes(column) ? '!' : '') + text(after[column]))],
    ];
  });
  const worse = rows.filter(isWorse).map(({ name, before, after }) => {
    const changes = worseColumns(before, after).map(
      column => `${COLUMNS[column].title} ${text(before[column])} -> ${text(after[column])}`,
    );
    return `  ${name}: ${changes.join('; ')}\n`;
  });
  return `${textTable(head, lines)}\n${worse.length} of ${rows.length} rows are worse.\n${worse.join('')}`;
}
