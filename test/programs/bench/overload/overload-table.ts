import { numberText, spreadText } from '../../report/text.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import { verdictsText } from '../verdicts.js';
import { answersOf, type LoadRow, type OverloadResult, recoveriesOf } from './result.js';
import { judgeOverload } from './targets.js';
import {
  CAPACITY,
  MAX_RECOVERY_SECONDS,
  NORMAL,
  REPLICAS,
  TIMEOUT_MS,
  TRANSPORT_TITLES,
  TRANSPORTS,
  USUAL_LOAD,
  WORK_MS,
} from './workload.js';

export const OVERLOAD_HEAD = [
  'Load / capacity',
  'Requests/s',
  ...TRANSPORTS.map(transport => `Answers/s: ${TRANSPORT_TITLES[transport]}`),
  ...TRANSPORTS.map(transport => `Recovery, s: ${TRANSPORT_TITLES[transport]}`),
];

export function overloadTable(result: OverloadResult): string {
  return [
    `Figures are the median and range of ${result.rows[0]!.runs.length} run(s).\n`,
    `${overloadMethod(result)}\n`,
    textTable(OVERLOAD_HEAD, result.rows.map(overloadCells)),
    verdictsText(judgeOverload(result)),
  ].join('\n');
}

export function overloadMethod({ natsVersion, peakSeconds }: OverloadResult): string {
  return `A gateway calls ${REPLICAS} replicas, with a timeout of ${TIMEOUT_MS / 1_000} s. Each handler blocks its event loop for ${WORK_MS} ms, without using the CPU, so the
capacity is ${CAPACITY} requests a second. Requests arrive at a fixed rate for ${peakSeconds} s, and then at ${100 * USUAL_LOAD} % of the capacity.
NATS is Nest's NATS transport with nats-server ${natsVersion} and a queue group.

- **Answers/s** counts the replies that arrive within the timeout, during the second half of the peak.
- **Recovery** is the time from the end of the peak until ${100 * NORMAL.share} % of the requests take at most ${NORMAL.ms} ms, for ${NORMAL.seconds} s in a row.`;
}

export function overloadCells(row: LoadRow): string[] {
  return [
    numberText(row.load),
    numberText(row.load * CAPACITY),
    ...TRANSPORTS.map(transport => spreadText(answersOf(row, transport))),
    ...TRANSPORTS.map(transport => recoveryText(recoveriesOf(row, transport))),
  ];
}

/** Like `spreadText()`, which would leave out the runs that did not recover. */
function recoveryText(samples: readonly number[]): string {
  const [middle, min, max] = [median(samples), Math.min(...samples), Math.max(...samples)].map(seconds =>
    Number.isFinite(seconds) ? numberText(seconds) : `over ${MAX_RECOVERY_SECONDS}`,
  );
  return min === max ? middle! : `${middle} (${min} to ${max})`;
}
