import { frozenText, THROTTLER_COLUMNS, throttlerCells, type ThrottlerResult } from '../../bench/throttler/result.js';
import { markdownTable } from '../text.js';
import type { Section } from './section.js';

export const throttler: Section<ThrottlerResult> = {
  name: 'throttler',
  title: 'Rate limits',
  countRuns: results => results.at(-1)!.steady.length,
  body: results => [
    `Three Express replicas serve 10,000 callers, with one client (steady) or 32 (busy). CPU includes Redis's.
The ratio of latencies compares what each storage adds to Nest's own, which shares nothing.`,
    markdownTable(THROTTLER_COLUMNS, throttlerCells(results.at(-1)!)),
    frozenText(results.at(-1)!),
  ],
};
