import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { UsageError } from '../../../support/processes/program.js';
import { markdownTable, numberText } from '../../../support/report/texts.js';
import type { Bench } from '../bench.js';
import { versionOf } from '../environment.js';
import { pause, Worker } from '../processes.js';
import { median, percentile } from '../statistics.js';
import { missingBroker, startBroker } from '../transports/broker.js';
import { CONTENDERS, PACKAGE } from './contender.js';

const KEYS = 100;
const WARM_UP_KEYS = 6_000;
const HEAL_MS = 15_000;
const NAMES = Object.keys(CONTENDERS);

interface Pair {
  readonly writer: Worker;
  readonly reader: Worker;
}

interface Row {
  readonly name: string;
  readonly hitUs: number;
  readonly evictionP50Us: number;
  readonly evictionP99Us: number;
  readonly staleAfterRace: number;
  readonly staleAfterOutage: number;
}

const keysOf = (prefix: string, length = KEYS) => Array.from({ length }, (_, i) => `${prefix}:${i}`);

/** Starts a Redis server, and two processes per contender. All end with the benchmark. */
async function startPairs(canBeCut: boolean) {
  const redis = await startBroker('redis');
  const start = (name: string, peers: string[]) =>
    Worker.start<{ address: string }>(new URL('worker.js', import.meta.url), [
      name,
      JSON.stringify({ redisPort: redis.port, peers, canBeCut }),
    ]);
  const pairs = NAMES.map(async (name): Promise<Pair> => {
    const [writer, { address }] = await start(name, []);
    const [reader] = await start(name, [address]);
    await Promise.all([writer.ask(['ready']), reader.ask(['ready'])]);
    return { writer, reader };
  });
  return { pairs: await Promise.all(pairs), redisVersion: redis.version };
}

async function timeEvictions({ writer, reader }: Pair, keys: string[], pauseMs: number): Promise<number[]> {
  await reader.ask(['fill', keys]);
  const calls = await writer.ask<{ start: number; end: number }[]>(['invalidate', keys, pauseMs]);
  const arrivals = await reader.ask<number[] | null>(['arrivals', keys.length]);
  if ((await reader.ask(['countStale', keys])) !== 0) throw new Error('An invalidation did not evict its key.');
  return calls.map(({ start, end }, i) => (arrivals?.[i] ?? end) - start);
}

async function staleAfterRace({ writer, reader }: Pair): Promise<number> {
  const keys = keysOf('race');
  await reader.ask(['startLoads', keys]);
  await writer.ask(['invalidate', keys]);
  await reader.ask(['arrivals', keys.length]);
  await reader.ask(['finishLoads']);
  return reader.ask(['countStale', keys]);
}

async function staleAfterOutage(pair: Pair, outageMs: number): Promise<number> {
  const { writer, reader } = pair;
  const keys = keysOf('outage');
  await reader.ask(['fill', keys]);
  await reader.ask(['setCut', true]);
  await writer.ask(['invalidate', keys, outageMs / KEYS]);
  await reader.ask(['setCut', false]);
  await pause(HEAL_MS);
  const stale = await reader.ask<number>(['countStale', keys]);
  // Fails unless the contender has reconnected.
  await timeEvictions(pair, keysOf('healed'), 0);
  return stale;
}

/** The contenders take turns, so that a change in machine load affects all of them. */
async function measure(pairs: Pair[], rounds: number) {
  const samples = pairs.map(() => ({ hits: [], evictions: [] }));
  // With pauses, or gwyh would batch the keys and leave its per-datagram code unoptimized.
  await Promise.all(pairs.map(pair => timeEvictions(pair, keysOf('warm-up', WARM_UP_KEYS), 1)));
  for (let round = 0; round < rounds; round++) {
    const keys = keysOf(`round-${round}`);
    for (const [i, pair] of pairs.entries()) {
      samples[i].evictions.push(...(await timeEvictions(pair, keys, 5)));
      samples[i].hits.push(await pair.reader.ask(['timeHits', keys]));
    }
  }
  const stale = await Promise.all(pairs.map(staleAfterRace));
  return samples.map(({ hits, evictions }, i) => ({
    hitUs: median(hits),
    evictionP50Us: median(evictions),
    evictionP99Us: percentile(evictions, 0.99),
    staleAfterRace: stale[i],
  }));
}

const target = (name: string, value: number, max: number) => [
  name,
  `${max}`,
  numberText(value, 2),
  value <= max ? 'met' : 'missed',
];

export const cache: Bench<{ versions: string; outageMs: number; rows: Row[] }> = {
  summary: 'hits, eviction and stale entries, beside bentocache and cache-manager on Redis',

  async run({ isQuick, progress, args }) {
    if (missingBroker('redis') !== undefined) throw new UsageError('Redis is missing: apt-get install redis-server');
    if (args.includes('--install') || !existsSync(`${PACKAGE}/node_modules`)) {
      progress(`installs the contenders into ${PACKAGE}`);
      const { status } = spawnSync('npm', ['ci', '--ignore-scripts', '--prefix', PACKAGE], { stdio: ['ignore', 2, 2] });
      if (status !== 0) throw new Error(`npm ci --prefix ${PACKAGE} failed`);
    }
    const outageMs = isQuick ? 5_000 : 60_000;
    const [timed, cut] = await Promise.all([startPairs(false), startPairs(true)]);
    progress('measures times, while other processes sit out the outage');
    const [figures, stale] = await Promise.all([
      measure(timed.pairs, isQuick ? 3 : 18),
      Promise.all(cut.pairs.map(pair => staleAfterOutage(pair, outageMs))),
    ]);
    return {
      versions: `bentocache ${versionOf('bentocache', PACKAGE)}, cache-manager ${versionOf('cache-manager')}, Redis ${timed.redisVersion}`,
      outageMs,
      rows: NAMES.map((name, i) => ({ name, ...figures[i], staleAfterOutage: stale[i] })),
    };
  },

  table({ versions, outageMs, rows }) {
    const [ours, , bento] = rows;
    const figures = markdownTable(
      [
        'Cache',
        'Hit, µs',
        'Eviction p50, µs',
        'Eviction p99, µs',
        'Stale after the race',
        `Stale after a ${outageMs / 1_000} s outage`,
      ],
      rows.map(row => [
        row.name,
        numberText(row.hitUs, 2),
        ...[row.evictionP50Us, row.evictionP99Us].map(us => numberText(us, 0)),
        ...[row.staleAfterRace, row.staleAfterOutage].map(count => `${count} of ${KEYS}`),
      ]),
    );
    const targets = markdownTable(
      ['Target for GwyhCache', 'Max', 'Measured', 'Result'],
      [
        target('Stale entries', ours.staleAfterRace + ours.staleAfterOutage, 0),
        target("Hit time / bentocache's", ours.hitUs / bento.hitUs, 1),
        target("Eviction p50 / bentocache's", ours.evictionP50Us / bento.evictionP50Us, 0.8),
      ],
    );
    return `${figures.trimEnd()}\n\n${targets.trimEnd()}\n\n${versions}.\n`;
  },
};
