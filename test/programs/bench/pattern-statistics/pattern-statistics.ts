import type { Bench } from '../bench.js';
import { Worker } from '../processes.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import type { Load } from './worker.js';

const KINDS = ['events', 'requests'] as const;
const RUNS = 5;
const ROUNDS = 50;
const ROUND_MS = 100;
const WARM_UP_MS = 2_000;

/** For each run: messages per second with statistics, and their ratio to those without. */
type Result = Record<Load['kind'], { perSecond: number; ratio: number }[]>;

export const patternStatistics: Bench<Result> = {
  summary: 'throughput with and without the statistics per pattern',

  /** Each run has new processes, because two processes of the same code can differ by several percent. */
  async run({ isQuick, progress }) {
    const result: Result = { events: [], requests: [] };
    for (let run = 0; run < (isQuick ? 1 : RUNS); run++) {
      const started = await Promise.all(
        ['on', 'off'].map(mode => Worker.start(new URL('worker.js', import.meta.url), [mode], { env: {} })),
      );
      const workers = started.map(([worker]) => worker);
      for (const kind of KINDS) {
        for (const worker of workers) await worker.ask({ kind, ms: WARM_UP_MS });
        const rounds: number[][] = [];
        for (let round = 0; round < ROUNDS; round++) {
          const rates = (rounds[round] = [0, 0]);
          for (const i of round % 2 === 0 ? [0, 1] : [1, 0])
            rates[i] = await workers[i].ask<number>({ kind, ms: ROUND_MS });
        }
        result[kind].push({
          perSecond: median(rounds.map(([on]) => on)),
          ratio: median(rounds.map(([on, off]) => on / off)),
        });
      }
      await Promise.all(workers.map(worker => worker.end()));
      progress(`run ${run + 1}`);
    }
    return result;
  },

  table: result =>
    textTable(
      ['', 'per second', 'with / without (target 0.97)', 'lowest', 'highest'],
      KINDS.map(kind => {
        const ratios = result[kind].map(({ ratio }) => ratio);
        const figures = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map(ratio => ratio.toFixed(3));
        return [kind, median(result[kind].map(({ perSecond }) => perSecond)).toFixed(0), ...figures];
      }),
    ),
};
