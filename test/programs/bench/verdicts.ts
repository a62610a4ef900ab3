import { numberText } from '../report/text.js';
import { median } from './statistics.js';
import { textTable } from './text-table.js';

export interface Verdict {
  readonly row: string;
  readonly target: string;
  readonly measured: number;
  readonly limit: number;
  readonly isMet: boolean;
}

export function atMost(row: string, target: string, measured: number, limit: number): Verdict {
  return { row, target, measured, limit, isMet: measured <= limit };
}

/** A ratio is judged by its median over the runs, if it was measured. */
export function medianAtMost(row: string, target: string, ratios: number[], limit: number): Verdict[] {
  return ratios.length === 0 ? [] : [atMost(row, target, median(ratios), limit)];
}

export function verdictsText(verdicts: readonly Verdict[]): string {
  if (verdicts.length === 0) return '';
  const cells = verdicts.map(({ row, target, measured, limit, isMet }) => [
    `${row}, ${target}`,
    numberText(measured),
    numberText(limit),
    isMet ? 'met' : 'MISSED',
  ]);
  const met = verdicts.filter(({ isMet }) => isMet).length;
  return `${textTable(['Target', 'Measured', 'Limit', ''], cells)}\nMet: ${met} of ${verdicts.length} targets.\n`;
}
