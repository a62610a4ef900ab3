import { UsageError } from '../../../support/processes/program.js';
import { missingRequirements } from '../../netns/bed/requirements.js';
import type { Bench } from '../bench.js';
import { listOption } from '../list-option.js';
import { missingBroker } from '../transports/broker.js';
import { CONTENDERS } from './contenders.js';
import { faultsTable } from './faults-table.js';
import { measureRow } from './measure-row.js';
import type { FaultsResult, RowResult } from './result.js';
import { type Row, ROWS } from './rows.js';
import { judgeRow } from './targets.js';

const QUICK_SECONDS = 4;

export const faults: Bench<FaultsResult> = {
  summary: "failed requests when a replica dies, hangs or is cut off, beside Nest's NATS transport",

  async run({ isQuick, progress, args }) {
    const [chosen, runs] = [chosenRows(args), runsOption(args)];
    checkRequirements();
    const rows = chosen.map(({ name, title, kind, timeoutMs }): RowResult => ({
      name,
      title,
      kind,
      timeoutMs,
      runs: [],
    }));
    let natsVersion = '';
    // Runs are the outer loop, so that a busy minute of the machine does not spoil all runs of one row.
    for (let run = 1; run <= runs; run++) {
      for (const [i, row] of chosen.entries()) {
        const measured = await measureRow(
          isQuick ? { ...row, seconds: QUICK_SECONDS } : row,
          args.includes('--verbose'),
        );
        natsVersion = measured.natsVersion;
        rows[i]!.runs.push(measured.outcomes);
        const failed = CONTENDERS.map(contender => `${contender} ${measured.outcomes[contender].failed}`);
        progress(`run ${run} of ${runs}, ${row.name}, failed: ${failed.join(', ')}`);
      }
    }
    return { natsVersion, rows };
  },

  table: faultsTable,
  isFailed: ({ rows }) => rows.flatMap(judgeRow).some(({ isMet }) => !isMet),
};

function chosenRows(args: readonly string[]): readonly Row[] {
  const rows = listOption(args, '--only')?.map(wanted => {
    const row = ROWS.find(({ name }) => name === wanted);
    if (row !== undefined) return row;
    throw new UsageError(`--only names "${wanted}": give some of ${ROWS.map(({ name }) => name).join(',')}.`);
  });
  return rows ?? ROWS;
}

function runsOption(args: readonly string[]): number {
  const text = listOption(args, '--runs')?.join(',') ?? '1';
  if (/^[1-9]\d*$/.test(text)) return Number(text);
  throw new UsageError(`--runs is ${text}: give a whole number from 1 on.`);
}

function checkRequirements(): void {
  const missing = missingRequirements(['ip', 'tc', 'nft']);
  if (missingBroker('nats') !== undefined) missing.push('nats-server (Debian: apt-get install nats-server)');
  if (missing.length > 0) throw new UsageError(`The faults benchmark needs ${missing.join(' and ')}.`);
}
