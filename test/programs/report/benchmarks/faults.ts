import { EVENT_FAULTS_HEAD, eventFaultCells, eventFaultsMethod } from '../../bench/faults/events/events-table.js';
import { faultCells, FAULTS_HEAD, faultsMethod, repeatsText } from '../../bench/faults/faults-table.js';
import type { FaultsResult } from '../../bench/faults/result.js';
import { mergeRows } from '../saved-runs.js';
import { markdownTable } from '../text.js';
import { mostRuns, type Section } from './section.js';

export const requestFaults: Section<FaultsResult> = {
  name: 'faults',
  title: 'Requests with a faulty replica',
  shows: ({ rows }) => rows.length > 0,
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

export const eventFaults: Section<FaultsResult> = {
  name: 'faults',
  title: 'Events with a faulty listener',
  shows: ({ eventRows }) => eventRows.length > 0,
  countRuns: results => mostRuns(results.flatMap(({ eventRows }) => eventRows)),
  body(results) {
    const rows = mergeRows(results.flatMap(result => result.eventRows));
    return [
      `The emitter and the listeners are Nest processes, each in its own network namespace. Both transports run at the same
time.\n${eventFaultsMethod(rows, results[0]!.natsVersion)}`,
      markdownTable(EVENT_FAULTS_HEAD, rows.flatMap(eventFaultCells)),
    ];
  },
};
