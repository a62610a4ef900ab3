import { numberText, spreadText } from '../../report/text.js';
import { textTable } from '../text-table.js';
import { verdictsText } from '../verdicts.js';
import { type Contender, CONTENDER_TITLES, CONTENDERS } from './contenders.js';
import { type FaultsResult, figuresOf, type RowResult } from './result.js';
import { judgeFaults } from './targets.js';
import { REPLICAS, REQUESTS_PER_SECOND, TIMEOUT_MS, WORK_MS } from './workload.js';

export const FAULTS_HEAD = [
  'Fault',
  'Requests',
  ...CONTENDERS.map(contender => `Failed: ${CONTENDER_TITLES[contender]}`),
  ...CONTENDERS.map(contender => `p99, ms: ${CONTENDER_TITLES[contender]}`),
];

export function faultsTable(result: FaultsResult): string {
  const { rows } = result;
  return [
    `Figures are the median and range of ${rows[0]!.runs.length} run(s).\n`,
    `${faultsMethod(result)}\n`,
    textTable(FAULTS_HEAD, rows.map(faultCells)),
    `${repeatsText(rows)}\n`,
    `Errors, summed over the runs:\n${rows.flatMap(errorLines).join('') || '  none\n'}`,
    verdictsText(judgeFaults(result)),
  ].join('\n');
}

export function faultsMethod({ rows, natsVersion }: FaultsResult): string {
  return [
    `A gateway sends ${REQUESTS_PER_SECOND} requests a second to ${REPLICAS} replicas, with a timeout of ${TIMEOUT_MS / 1_000} s. Handlers take ${WORK_MS} ms.`,
    `NATS is nats-server ${natsVersion} with a queue group and \`gracefulShutdown\`.`,
    ...(rows.some(({ name }) => name === 'firewall')
      ? ['The firewall cuts one replica off from the gateway or, on NATS, from the broker.']
      : []),
    'p99 is the latency of the successful requests.',
  ].join('\n');
}

export function faultCells(row: RowResult): string[] {
  const p99s = (contender: Contender) => figuresOf(row, contender, 'p99Ms').filter(ms => ms > 0);
  return [
    row.timeoutMs === undefined ? row.title : `${row.title}, timeout ${row.timeoutMs / 1_000} s`,
    spreadText(figuresOf(row, 'nats', 'total')),
    ...CONTENDERS.map(contender => spreadText(figuresOf(row, contender, 'failed'))),
    ...CONTENDERS.map(contender => spreadText(p99s(contender))),
  ];
}

export function repeatsText(rows: readonly RowResult[]): string {
  const lines = CONTENDERS.map(contender => {
    const repeats = rows
      .filter(row => figuresOf(row, contender, 'ranTwice').some(count => count > 0))
      .map(row => `\n  - ${row.title}: ${spreadText(figuresOf(row, contender, 'ranTwice'))}`);
    return `- ${CONTENDER_TITLES[contender]}:${repeats.join('') || ' none'}`;
  });
  return `Requests that ran twice:\n\n${lines.join('\n')}`;
}

function errorLines({ name, runs }: RowResult): string[] {
  return CONTENDERS.flatMap(contender => {
    const sums = new Map<string, number>();
    for (const [error, count] of runs.flatMap(run => Object.entries(run[contender].errors))) {
      sums.set(error, (sums.get(error) ?? 0) + count);
    }
    const text = [...sums].map(([error, count]) => `${numberText(count)} ${error}`).join(', ');
    return text === '' ? [] : [`  ${name}, ${CONTENDER_TITLES[contender]}: ${text}\n`];
  });
}
