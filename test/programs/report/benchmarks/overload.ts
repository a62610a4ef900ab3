import { OVERLOAD_HEAD, overloadCells, overloadMethod } from '../../bench/overload/overload-table.js';
import type { OverloadResult } from '../../bench/overload/result.js';
import { mergeRows } from '../saved-runs.js';
import { markdownTable } from '../text.js';
import { PLOT_FILE, PLOT_TITLE } from './overload-plot.js';
import { mostRuns, type Section } from './section.js';

export const overload: Section<OverloadResult> = {
  name: 'overload',
  title: 'Overload',
  countRuns: results => mostRuns(results.flatMap(({ rows }) => rows)),
  body: results => [
    `The gateway and the replicas are Nest processes, each in its own network namespace. Both transports run at the same
time, with new processes for each row.\n${overloadMethod(results[0]!)}`,
    `![${PLOT_TITLE}](${PLOT_FILE})`,
    markdownTable(OVERLOAD_HEAD, mergeRows(results.flatMap(({ rows }) => rows)).map(overloadCells)),
  ],
};
