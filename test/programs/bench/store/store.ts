import type { Bench } from '../bench.js';
import { countOption } from '../list-option.js';
import { pause, Worker } from '../processes.js';
import { textTable } from '../text-table.js';
import { atMost, medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import type { ReplicaSetup } from './replica.js';
import {
  HEAP_MB,
  type Join,
  JOIN_COLUMNS,
  JOIN_METHOD,
  joinCells,
  joinsOf,
  KEY_COUNTS,
  type ReplicaStatus,
  STORE_BYTES,
  type StoreResult,
  trafficText,
} from './result.js';
import { measureTraffic } from './traffic.js';

const REPLICA = new URL('./replica.js', import.meta.url);

export const store: Bench<StoreResult> = {
  summary: "the Keyv store's traffic among 24 replicas, and a replica that joins a store of 100 MB",

  async run({ isQuick, progress, args }) {
    const count = countOption(args, '--runs') ?? (isQuick ? 1 : 5);
    const runs = [];
    for (let run = 1; run <= count; run++) {
      progress(`run ${run} of ${count}`);
      const joins = [];
      for (const keys of KEY_COUNTS) joins.push(await measureJoin(keys));
      runs.push({ traffic: await measureTraffic(run), joins });
    }
    return { runs };
  },

  table: result =>
    [
      `${trafficText(result)}\n`,
      `${JOIN_METHOD}\n`,
      textTable(JOIN_COLUMNS, joinCells(result)),
      verdictsText(judge(result)),
    ].join('\n'),

  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

const start = (setup: ReplicaSetup) =>
  Worker.start<number>(REPLICA, [JSON.stringify(setup)], { execArgv: [`--max-old-space-size=${HEAP_MB}`] });

async function measureJoin(keys: number): Promise<Join> {
  const setup = { keys, valueBytes: STORE_BYTES / keys };
  const [source, port] = await start(setup);
  const [joiner] = await start({ ...setup, port });
  await pause(1_000);
  const sourceStatus = await source.ask<ReplicaStatus>({});
  // The joiner must hold the values itself.
  await source.end();
  const join = { keys, source: sourceStatus, joiner: await joiner.ask<ReplicaStatus>({}) };
  await joiner.end();
  return join;
}

function judge(result: StoreResult): Verdict[] {
  const ratios = result.runs.map(({ traffic }) => traffic.sentBytes / traffic.redisBytes);
  return [
    ...medianAtMost('pages', 'bytes / Redis', ratios, 1),
    ...KEY_COUNTS.flatMap(keys => {
      const joins = joinsOf(result, keys);
      const turns = joins.map(({ source, joiner }) => Math.max(source.longestTurnMs, joiner.longestTurnMs));
      const missing = Math.max(...joins.map(({ joiner }) => keys - joiner.keysHeld));
      return [
        ...medianAtMost(`${keys} keys`, 'longest turn, ms', turns, 100),
        atMost(`${keys} keys`, 'missing', missing, 0),
      ];
    }),
  ];
}
