import { JOIN_COLUMNS, JOIN_METHOD, joinCells, type StoreResult, trafficText } from '../../bench/store/result.js';
import { markdownTable } from '../text.js';
import type { Section } from './section.js';

export const store: Section<StoreResult> = {
  name: 'store',
  title: 'The Keyv store',
  countRuns: results => results.at(-1)!.runs.length,
  body: results => [trafficText(results.at(-1)!), JOIN_METHOD, markdownTable(JOIN_COLUMNS, joinCells(results.at(-1)!))],
};
