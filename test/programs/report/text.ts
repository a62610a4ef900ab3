import { median } from '../bench/statistics.js';

/** The cell for a figure that was not measured. */
const MISSING = '–';

/** Three significant digits, or a whole number from 100 on. */
export function numberText(value: number): string {
  return value.toLocaleString('en', value < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 });
}

type Samples = readonly (number | undefined)[];

const measured = (samples: Samples) => samples.filter((value): value is number => Number.isFinite(value));

export function medianText(samples: Samples): string {
  const values = measured(samples);
  return values.length === 0 ? MISSING : numberText(median(values));
}

/** Two significant digits, for figures whose runs differ by more than a third digit could show. */
export function roughMedianText(samples: Samples): string {
  const values = measured(samples);
  const digits = { minimumSignificantDigits: 2, maximumSignificantDigits: 2 };
  return values.length === 0 ? MISSING : median(values).toLocaleString('en', digits);
}

/** The median and the range, `12 (9 to 30)`, or `12` if all samples agree. */
export function spreadText(samples: Samples): string {
  const values = measured(samples);
  const [min, max] = [Math.min(...values), Math.max(...values)].map(numberText);
  return values.length === 0 || min === max ? medianText(values) : `${medianText(values)} (${min} to ${max})`;
}

export function sumText(samples: Samples): string {
  const values = measured(samples);
  return values.length === 0 ? MISSING : numberText(values.reduce((sum, value) => sum + value));
}

export function distinct<T>(values: readonly T[]): T[] {
  return [...new Set(values)];
}

/** Groups in the order in which their keys first appear. */
export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): T[][] {
  return distinct(items.map(keyOf)).map(key => items.filter(item => keyOf(item) === key));
}

/** Leaves out the columns that have no figure. */
export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const columns = [...head.keys()].filter(column => rows.some(row => row[column] !== MISSING));
  const lines = [head, head.map(() => '---'), ...rows];
  return lines.map(cells => `| ${columns.map(column => cells[column]).join(' | ')} |`).join('\n');
}

export function paragraphs(texts: readonly string[]): string {
  return `${texts.join('\n\n')}\n`;
}
