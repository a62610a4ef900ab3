import {
  DELAYED_HEAD,
  delayedCells,
  FROZEN_HIT_HEAD,
  HIT_HEAD,
  hitCells,
  INVALIDATION_HEAD,
  INVALIDATION_LOAD,
  invalidationCells,
  NEST_HIT_HEAD,
  nestHitCells,
  ROW_HIT_HEAD,
  rowHitCells,
  TABLE_HIT_HEAD,
  tableHitCells,
} from '../../bench/invalidation/invalidation-table.js';
import { HIT_ROUNDS } from '../../bench/invalidation/measure-hits.js';
import { type InvalidationResult, withFrozenRows } from '../../bench/invalidation/result.js';
import { DELAY_MS, DELAYED_REPLICAS } from '../../bench/invalidation/workload.js';
import { markdownTable } from '../text.js';
import type { Section } from './section.js';

export const invalidation: Section<InvalidationResult> = {
  name: 'invalidation',
  title: 'Cache invalidation',
  shows: ({ contenders }) => contenders.gwyh !== undefined,
  countRuns: results => results.flatMap(({ contenders }) => contenders.gwyh!.runs).length,
  body(results) {
    const { contenders, bentocacheVersion, seconds, warmUpSeconds } = results[0]!;
    const redisVersion = (contenders.redis ?? contenders.bentocache)?.redisVersion;
    return [
      `${INVALIDATION_LOAD} A replica is a Nest process with one of these:`,
      `- **gwyh** is \`GwyhCache\`.
- **Redis transport** is lru-cache, with an event on Nest's Redis transport whose handler deletes the key.
- **bentocache** is version ${bentocacheVersion}, with its memory layer and its Redis bus, and without a shared layer.`,
      `The contenders run at the same time, with the same Poisson arrivals. Each has a network namespace, with a non-loopback
address, an MTU of 1,500 and no delay. Redis is version ${redisVersion}, and is not encrypted. After ${warmUpSeconds} s of warm-up, runs
of ${seconds} s follow each other in the same processes.`,
      `Latency is the time from the call until the last replica has dropped the key. CPU, bytes and packets are per invalidation, for
all replicas and Redis, and include heartbeats and headers. An invalidation is lost if any replica has missed it.`,
      markdownTable(INVALIDATION_HEAD, invalidationCells(results)),
      `On a real network, an invalidation takes one hop, where a broker takes two. In the next table, Redis and each of ${DELAYED_REPLICAS}
replicas have a namespace of their own. A router process between them holds every packet for at least ${DELAY_MS} ms.`,
      markdownTable(DELAYED_HEAD, delayedCells(results)),
    ];
  },
};

export const hits: Section<InvalidationResult> = {
  name: 'invalidation',
  title: 'Cache hits',
  shows: ({ hitsUs }) => hitsUs.length > 0,
  countRuns: results => results.flatMap(({ hitsUs }) => hitsUs).length,
  body(results) {
    const withRows = [
      `Both caches give each reader its own copy by default. A row has ten fields, with a date and an array.`,
      markdownTable(ROW_HIT_HEAD, rowHitCells(results)),
    ];
    const withFrozen = [
      `Freezing does not protect a date, so frozen rows are still copied. With a number in its place, all readers share them.`,
      markdownTable(FROZEN_HIT_HEAD, rowHitCells(results.map(withFrozenRows))),
      markdownTable(TABLE_HIT_HEAD, tableHitCells(results)),
    ];
    return [
      `A hit is one awaited read of a small object with a TTL, among 1,000 entries. Each cache has a process of its own. They take
turns, and a run gives the median of ${HIT_ROUNDS} rounds.`,
      markdownTable(HIT_HEAD, hitCells(results)),
      ...(results.some(({ rowHitsUs = [] }) => rowHitsUs.length > 0) ? withRows : []),
      ...(results.some(({ frozenHitsUs = [] }) => frozenHitsUs.length > 0) ? withFrozen : []),
      `The same reads in a Nest application, as elapsed time. cache-manager is \`get()\` of \`CacheModule\`, and Redis is on loopback.`,
      markdownTable(NEST_HIT_HEAD, nestHitCells(results)),
    ];
  },
};
