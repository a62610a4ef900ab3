import type { Bench } from '../bench.js';
import { countOption } from '../list-option.js';
import { checkRequirements } from '../requirements.js';
import { measureLoad } from './measure-load.js';
import { overloadTable } from './overload-table.js';
import type { LoadRow, OverloadResult } from './result.js';
import { judgeOverload } from './targets.js';
import { LOADS, PEAK_SECONDS } from './workload.js';

const QUICK_SECONDS = 4;

export const overload: Bench<OverloadResult> = {
  summary: "answers a second against offered load, and the recovery from a peak, beside Nest's NATS transport",

  async run({ isQuick, progress, args }) {
    const peakSeconds = countOption(args, '--seconds') ?? (isQuick ? QUICK_SECONDS : PEAK_SECONDS);
    const runs = countOption(args, '--runs') ?? 1;
    checkRequirements('overload', ['ip', 'tc']);
    const rows = LOADS.map((load): LoadRow => ({ name: `${load}x`, load, runs: [] }));
    let natsVersion = '';
    // Runs are the outer loop, so that a busy minute of the machine does not spoil all runs of one row.
    for (let run = 1; run <= runs; run++) {
      for (const row of rows) {
        const measured = await measureLoad(row.load, peakSeconds, args.includes('--verbose'));
        natsVersion = measured.natsVersion;
        row.runs.push(measured.outcomes);
        progress(`run ${run} of ${runs}, ${row.name}: ${JSON.stringify(measured.outcomes)}`);
      }
    }
    return { natsVersion, peakSeconds, rows };
  },

  table: overloadTable,
  isFailed: result => judgeOverload(result).some(({ isMet }) => !isMet),
};
