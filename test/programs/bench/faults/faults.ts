import type { Bench } from '../bench.js';
import { choicesOption, countOption } from '../list-option.js';
import { checkRequirements } from '../requirements.js';
import { CONTENDERS } from './contenders.js';
import { faultsTable } from './faults-table.js';
import { measureRow } from './measure-row.js';
import type { FaultsResult, RowResult } from './result.js';
import { ROWS } from './rows.js';
import { judgeFaults } from './targets.js';

const QUICK_SECONDS = 4;

export const faults: Bench<FaultsResult> = {
  summary: "requests when a replica dies, hangs, slows down or is cut off, beside Nest's NATS transport",

  async run({ isQuick, progress, args }) {
    const names = choicesOption(
      args,
      '--only',
      ROWS.map(({ name }) => name),
    );
    const chosen = ROWS.filter(({ name }) => names.includes(name));
    const runs = countOption(args, '--runs') ?? 1;
    checkRequirements('faults', ['ip', 'tc', 'nft']);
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
  isFailed: result => judgeFaults(result).some(({ isMet }) => !isMet),
};
