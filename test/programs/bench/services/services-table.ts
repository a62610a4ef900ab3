import { spreadText, sumText } from '../../report/text.js';
import { TRANSPORT_TITLES, TRANSPORTS } from '../members/setup.js';
import { textTable } from '../text-table.js';
import { verdictsText } from '../verdicts.js';
import { figuresOf, ratiosOf, type RowResult, type ServicesResult } from './result.js';
import { EVENT_BYTES, EVENTS_PER_SECOND, REPLICAS, SERVICES } from './rows.js';
import { judgeRow } from './targets.js';

const FIGURES = [
  'cpuMs',
  'bytes',
  'packets',
  'p50Ms',
  'p99Ms',
  'firstCpuMs',
  'firstP50Ms',
  'collections',
  'idleCpuMs',
] as const;
const TOTALS = ['lost', 'warnings'] as const;

export const SERVICES_HEAD = [
  'Case',
  'Transport',
  'CPU, ms',
  'Bytes',
  'Packets',
  'p50, ms',
  'p99, ms',
  'CPU at first, ms',
  'p50 at first, ms',
  'Full GCs/min',
  'Idle CPU, ms/s',
  'Lost',
  'Warnings',
];

export const SERVICES_LOAD = `There are ${SERVICES} services of ${REPLICAS} replicas each. Every replica emits ${EVENTS_PER_SECOND} events of ${EVENT_BYTES} bytes a second for one other service.`;

export function servicesTable({ rows, warmUpSeconds, seconds }: ServicesResult): string {
  return [
    `${SERVICES_LOAD}
CPU, bytes and packets are per event, for the whole cluster, over ${seconds} s after ${warmUpSeconds} s of warm-up. Idle CPU is per process.
Figures are the median and range of ${rows[0]!.runs.length} run(s), and ratios are taken run by run. Lost and warnings are totals.\n`,
    textTable(SERVICES_HEAD, rows.flatMap(serviceCells)),
    verdictsText(rows.flatMap(judgeRow)),
  ].join('\n');
}

/** A line for each transport that was measured, and one for the ratios if both were. */
export function serviceCells(row: RowResult): string[][] {
  const lines = TRANSPORTS.filter(transport => row.runs.some(run => transport in run)).map(transport => [
    TRANSPORT_TITLES[transport],
    ...FIGURES.map(figure => spreadText(figuresOf(row, transport, figure))),
    ...TOTALS.map(figure => sumText(figuresOf(row, transport, figure))),
  ]);
  if (lines.length === TRANSPORTS.length) {
    lines.push(['gwyh / NATS', ...FIGURES.map(figure => spreadText(ratiosOf(row, figure))), ...TOTALS.map(() => '')]);
  }
  return lines.map((cells, i) => [i === 0 ? row.title : '', ...cells]);
}
