import type { Bench } from '../bench.js';
import { choicesOption, countOption } from '../list-option.js';
import { checkRequirements } from '../requirements.js';
import { CONTENDERS } from './contenders.js';
import { measureEventRow } from './events/measure-row.js';
import type { EventRowResult } from './events/result.js';
import { EVENT_ROWS, FAULT_SECONDS } from './events/rows.js';
import { faultsTable } from './faults-table.js';
import { measureRow } from './measure-row.js';
import type { FaultsResult, RowResult } from './result.js';
import { ROWS } from './rows.js';
import { judgeFaults } from './targets.js';

const QUICK_SECONDS = 4;

/** For `--only`: each row, and each of the two tables as a whole. */
const FAULT_NAMES = ['requests', 'events', ...[...ROWS, ...EVENT_ROWS].map(({ name }) => name)];

export const faults: Bench<FaultsResult> = {
  summary: "requests and events when a member dies, hangs, slows down or is cut off, beside Nest's NATS transport",

  async run({ isQuick, progress, args }) {
    const names = choicesOption(args, '--only', FAULT_NAMES);
    const chosen = ROWS.filter(({ name }) => names.includes(name) || names.includes('requests'));
    const chosenEvents = EVENT_ROWS.filter(({ name }) => names.includes(name) || names.includes('events'));
    const seconds = countOption(args, '--seconds') ?? (isQuick ? QUICK_SECONDS : FAULT_SECONDS);
    const runs = countOption(args, '--runs') ?? 1;
    checkRequirements('faults', ['ip', 'tc', 'nft']);
    const rows = chosen.map(({ name, title, kind, timeoutMs }): RowResult => ({
      name,
      title,
      kind,
      timeoutMs,
      runs: [],
    }));
    const eventRows = chosenEvents.map(({ name, title }): EventRowResult => ({ name, title, seconds, runs: [] }));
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
      for (const [i, row] of chosenEvents.entries()) {
        const measured = await measureEventRow(row, seconds, args.includes('--verbose'));
        natsVersion = measured.natsVersion;
        eventRows[i]!.runs.push(measured.outcomes);
        progress(`run ${run} of ${runs}, ${row.name}: ${JSON.stringify(measured.outcomes)}`);
      }
    }
    return { natsVersion, rows, eventRows };
  },

  table: faultsTable,
  isFailed: result => judgeFaults(result).some(({ isMet }) => !isMet),
};
