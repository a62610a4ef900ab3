import { spreadText } from '../../report/text.js';
import type { Bench } from '../bench.js';
import { countOption } from '../list-option.js';
import { pause, Worker } from '../processes.js';
import { textTable } from '../text-table.js';
import { atMost, medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import type { ReplicaSetup, ReplicaStatus } from './replica.js';
import { measureTraffic, type Traffic, TRAFFIC } from './traffic.js';

const REPLICA = new URL('./replica.js', import.meta.url);
const HEAP_MB = 512;
const STORE_BYTES = 100_000_000;
const KEY_COUNTS = [1_000, 100_000];

interface Join {
  readonly keys: number;
  readonly source: ReplicaStatus;
  readonly joiner: ReplicaStatus;
}

interface StoreResult {
  readonly runs: readonly { readonly traffic: Traffic; readonly joins: readonly Join[] }[];
}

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

  table(result) {
    const { replicas, reads, pageBytes } = TRAFFIC;
    const traffic = (figure: (each: Traffic) => number): string =>
      spreadText(result.runs.map(run => figure(run.traffic)));
    const joinRows = KEY_COUNTS.map(keys => {
      const spread = (figure: (each: Join) => number): string => spreadText(joinsOf(result, keys).map(figure));
      return [
        String(keys),
        spread(({ joiner }) => joiner.readyMs),
        spread(({ source }) => source.longestTurnMs),
        spread(({ joiner }) => joiner.longestTurnMs),
      ];
    });
    return [
      `${replicas} simulated replicas take ${reads} reads of pages of ${pageBytes} bytes in turn. Redis's figure is calculated.\n`,
      textTable(
        ['Loads', 'MB sent', 'MB with Redis'],
        [[traffic(each => each.loads), traffic(each => each.sentBytes / 1e6), traffic(each => each.redisBytes / 1e6)]],
      ),
      `A process joins one that holds ${STORE_BYTES / 1e6} MB of state. Each has a heap of ${HEAP_MB} MB.\n`,
      textTable(['Keys', 'Copy, ms', "Source's longest turn, ms", "Joiner's longest turn, ms"], joinRows),
      verdictsText(judge(result)),
    ].join('\n');
  },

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

function joinsOf({ runs }: StoreResult, keys: number): Join[] {
  return runs.flatMap(({ joins }) => joins.filter(join => join.keys === keys));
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
