import { faultCells, FAULTS_HEAD, faultsMethod, repeatsText } from '../../bench/faults/faults-table.js';
import type { FaultsResult } from '../../bench/faults/result.js';
import { mergeRows } from '../saved-runs.js';
import { markdownTable } from '../text.js';
import { mostRuns, type Section } from './section.js';

export const requestFaults: Section<FaultsResult> = {
  name: 'faults',
  title: 'Requests with a faulty replica',
  countRuns: results => mostRuns(results.flatMap(({ rows }) => rows)),
  body(results) {
    const rows = mergeRows(results.flatMap(result => result.rows));
    return [
      `The gateway and the replicas are Nest processes, each in its own network namespace. The three setups in the table run at the
same time on one host, so in the deploy they share its CPU with three starting processes.\n${faultsMethod({ ...results[0]!, rows })}`,
      markdownTable(FAULTS_HEAD, rows.map(faultCells)),
      repeatsText(rows),
    ];
  },
};
