import { type FaultsResult, figuresOf } from '../../bench/faults/result.js';
import { REPLICAS as FAULT_REPLICAS } from '../../bench/faults/workload.js';
import type { Figures, InvalidationResult } from '../../bench/invalidation/result.js';
import { type Contender, type HitCache, type NestReader, REPLICAS } from '../../bench/invalidation/workload.js';
import type { Rounds } from '../../bench/requests/rounds.js';
import type { Figures as ShopFigures, ShopResult } from '../../bench/shop/result.js';
import { SHOP_TITLES } from '../../bench/shop/shop-table.js';
import { CONTENDERS as SHOP_CONTENDERS, REPLICAS as SHOP_REPLICAS, WRITE_PERCENT } from '../../bench/shop/workload.js';
import { medians } from '../../bench/statistics.js';
import type { TransportsResult } from '../../bench/transports/transports.js';
import { mergeRows, type SavedRuns } from '../saved-runs.js';
import type { SavedSimulation } from '../simulation/runner.js';
import { markdownTable, medianText, numberText, paragraphs, roughMedianText } from '../text.js';
import { eventSamples } from './events.js';
import { runsByNode } from './shop.js';

/** A question, gwyh's answer, and that of what a team would use instead. Empty if it was not measured. */
type Rows = [question: string, gwyh: string, other: string][];

/** The README's tables: the same figures, whichever side they favour. */
export function headline(saved: SavedRuns): string {
  const rows = [frozenReplica, nestHit, hit, invalidation, events, request, largestCluster].flatMap(rowsOf =>
    rowsOf(saved),
  );
  return paragraphs([...shopParagraphs(saved), markdownTable(['', 'gwyh', 'For comparison'], rows)]);
}

const SHOP_MEASURES: Record<string, (figures: ShopFigures) => number> = {
  'Median latency, ms': ({ p50Ms }) => p50Ms,
  'p99 latency, ms': ({ p99Ms }) => p99Ms,
  'CPU per request, ms': ({ cpuUs }) => cpuUs / 1_000,
  'Database loads per 1,000 requests': ({ loadsPerThousand }) => loadsPerThousand,
};

function shopParagraphs(saved: SavedRuns): string[] {
  const [newest] = runsByNode(saved.read<ShopResult>('shop'));
  if (newest === undefined) return [];
  const rows = SHOP_CONTENDERS.flatMap(contender => {
    const runs = newest.runs.flatMap(run => run[contender] ?? []);
    const cells = Object.values(SHOP_MEASURES).map(measure => roughMedianText(runs.map(measure)));
    return runs.length === 0 ? [] : [[SHOP_TITLES[contender], ...cells]];
  });
  return [
    `HTTP requests to a shop with ${SHOP_REPLICAS} replicas and PostgreSQL, with ${WRITE_PERCENT} % writes, on ${newest.node}:`,
    markdownTable(['Cache', ...Object.keys(SHOP_MEASURES)], rows),
  ];
}

function frozenReplica(saved: SavedRuns): Rows {
  const faults = mergeRows(saved.read<FaultsResult>('faults').flatMap(({ rows }) => rows));
  const frozen = faults.find(({ name }) => name === 'frozen');
  if (frozen === undefined) return [];
  const failed = (transport: 'gwyh' | 'nats'): string => medianText(figuresOf(frozen, transport, 'failed'));
  const total = medianText(figuresOf(frozen, 'gwyh', 'total'));
  const question = `Failed requests out of ${total}, when one of ${FAULT_REPLICAS} replicas freezes`;
  return [[question, failed('gwyh'), `Nest's NATS transport: ${failed('nats')}`]];
}

function invalidation(saved: SavedRuns): Rows {
  const results = saved.read<InvalidationResult>('invalidation');
  if (results.length === 0) return [];
  const describe = (contender: Contender): string => {
    const runs = results.flatMap(({ contenders }) => contenders[contender]?.runs ?? []);
    const figure = (name: keyof Figures) => medianText(runs.map(run => run[name]));
    return `${figure('p50Ms')} ms, for ${figure('cpuMs')} ms of CPU`;
  };
  const question = `An invalidation reaches all ${REPLICAS} replicas`;
  const others = `bentocache: ${describe('bentocache')}; Nest's Redis transport: ${describe('redis')}`;
  return [[question, describe('gwyh'), others]];
}

function nestHit(saved: SavedRuns): Rows {
  const runs = saved.read<InvalidationResult>('invalidation').flatMap(({ nestHitsUs = [] }) => nestHitsUs);
  if (runs.length === 0) return [];
  const describe = (reader: NestReader): string => `${medianText(runs.map(run => run.small[reader]))} µs`;
  const ours = `${describe('decorator')}, or ${describe('store')} through cache-manager`;
  return [['A cache hit in a Nest application', ours, `cache-manager on a local Redis: ${describe('redis')}`]];
}

function hit(saved: SavedRuns): Rows {
  const runs = saved.read<InvalidationResult>('invalidation').flatMap(({ hitsUs }) => hitsUs);
  if (runs.length === 0) return [];
  const describe = (cache: HitCache): string => `${medianText(runs.map(run => run[cache]))} µs`;
  const others = `lru-cache: ${describe('lru-cache')}; bentocache without serialization: ${describe('bentocache-plain')}`;
  return [['The CPU time of a hit without Nest', describe('gwyh'), others]];
}

function events(saved: SavedRuns): Rows {
  return [...eventsTo(saved, 3, 'three'), ...eventsTo(saved, 8, 'eight')];
}

function eventsTo(saved: SavedRuns, count: number, countText: string): Rows {
  const runs = saved.read<TransportsResult>('transports');
  const samples = eventSamples(runs.flatMap(run => run.byListeners)).filter(({ listeners }) => listeners === count);
  if (samples.length === 0) return [];
  const [gwyh, nats] = ['gwyh', 'nats'].map(name => samples.filter(({ transport }) => transport === name));
  return [
    [
      `Events a second, to ${countText} listeners`,
      medianText(gwyh!.map(each => each.receivedPerSecond)),
      `Nest's NATS transport: ${medianText(nats!.map(each => each.receivedPerSecond))}`,
    ],
    [
      "Their p99 latency, both at half of NATS's rate",
      `${medianText(gwyh!.map(each => each.natsLoadLatencyMs?.p99))} ms`,
      `Nest's NATS transport: ${medianText(nats!.map(each => each.halfLoadLatencyMs?.p99))} ms`,
    ],
  ];
}

function request(saved: SavedRuns): Rows {
  const runs = saved.read<Rounds>('requests').map(run => medians(run.rounds));
  if (runs.length === 0) return [];
  const describe = (transport: 'gwyh' | 'nats'): string => `${medianText(runs.map(run => run[transport].p50Ms))} ms`;
  return [['A request and its reply', describe('gwyh'), `Nest's NATS transport: ${describe('nats')}`]];
}

function largestCluster(saved: SavedRuns): Rows {
  const results = saved.read<SavedSimulation>('simulation').map(({ result }) => result);
  const whole = results.flatMap(result => ('idle' in result ? result : []));
  const largest = whole.toSorted((a, b) => a.nodes - b.nodes).at(-1);
  if (largest === undefined) return [];
  const idle = `${numberText(largest.idle.bytesPerSecond)} bytes a second`;
  return [
    ['The largest simulated cluster', `${numberText(largest.nodes)} instances, each sending ${idle} when idle`, ''],
  ];
}
