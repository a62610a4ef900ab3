import { barrier } from '../barrier.js';
import type { Bench } from '../bench.js';
import { versionOf } from '../environment.js';
import { choicesOption, countOption } from '../list-option.js';
import { checkRequirements } from '../requirements.js';
import { invalidationTable } from './invalidation-table.js';
import { measureContender } from './measure-contender.js';
import { measureHits, measureNestHits, measureRowHits, measureSizes, measureTableHits } from './measure-hits.js';
import { DELAYED, type Network, ONE_HOST } from './networks.js';
import type { InvalidationResult } from './result.js';
import { poissonSchedule } from './schedule.js';
import { judge } from './targets.js';
import { CONTENDERS, PER_SECOND, ROW_COUNTS } from './workload.js';

/** About 100 s after its start, every Node.js process runs a full garbage collection. The warm-up lasts beyond that. */
export const INVALIDATION_DEFAULTS = {
  runs: 5,
  warmUpSeconds: 120,
  seconds: 30,
  hitsPerRound: 200_000,
  sizes: [100_000, 1_000_000],
};
const QUICK = { runs: 1, warmUpSeconds: 2, seconds: 2, hitsPerRound: 20_000, sizes: [1_000, 10_000] };

export const invalidation: Bench<InvalidationResult> = {
  summary: "cache invalidations and hits, beside Nest's Redis transport and bentocache",

  async run({ isQuick, progress, args }) {
    const defaults = isQuick ? QUICK : INVALIDATION_DEFAULTS;
    const runs = countOption(args, '--runs') ?? defaults.runs;
    const warmUpSeconds = countOption(args, '--warm-up') ?? defaults.warmUpSeconds;
    const seconds = countOption(args, '--seconds') ?? defaults.seconds;
    const chosen = choicesOption(args, '--only', CONTENDERS);
    const parts = choicesOption(args, '--parts', ['plain', 'delayed', 'hits', 'rows', 'sizes']);
    checkRequirements('invalidation', ['ip', 'tc'], 'redis');

    async function measureOn(network: Network): Promise<InvalidationResult['contenders']> {
      progress(`${network.replicas} replicas: ${warmUpSeconds} s of warm-up, then ${runs} x ${seconds} s`);
      const schedule = poissonSchedule(network.replicas, PER_SECOND, warmUpSeconds + runs * seconds);
      const load = { schedule, warmUpSeconds, seconds, runs, whenAllReady: barrier(chosen.length) };
      const results = await Promise.all(chosen.map(contender => measureContender(contender, network, load)));
      return Object.fromEntries(chosen.map((contender, i) => [contender, results[i]]));
    }
    const contenders = parts.includes('plain') ? await measureOn(ONE_HOST) : {};
    const delayed = parts.includes('delayed') ? await measureOn(DELAYED) : {};

    progress('hits and sizes');
    const hits = defaults.hitsPerRound;
    const hitsUs = [];
    const nestHitsUs = [];
    for (let run = 0; run < (parts.includes('hits') ? runs : 0); run++) {
      hitsUs.push(await measureHits(hits));
      nestHitsUs.push({ small: await measureNestHits(hits, 'small'), list: await measureNestHits(hits, 'list') });
    }
    const rowHitsUs = [];
    const frozenHitsUs = [];
    const tableHitsUs = [];
    for (let run = 0; run < (parts.includes('rows') ? runs : 0); run++) {
      for (const rows of ROW_COUNTS) {
        rowHitsUs.push({ rows, ...(await measureRowHits(hits, rows, 'plain')) });
        frozenHitsUs.push({ rows, ...(await measureRowHits(hits, rows, 'frozen')) });
      }
      tableHitsUs.push(await measureTableHits(hits));
    }
    const sizes = parts.includes('sizes') ? await measureSizes(defaults.sizes, runs) : [];
    const bentocacheVersion = versionOf('bentocache');
    return {
      warmUpSeconds,
      seconds,
      runs,
      bentocacheVersion,
      contenders,
      delayed,
      hitsUs,
      nestHitsUs,
      rowHitsUs,
      frozenHitsUs,
      tableHitsUs,
      sizes,
    };
  },

  table: invalidationTable,
  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};
