import { type FaultsResult, figuresOf } from '../../bench/faults/result.js';
import { REPLICAS as FAULT_REPLICAS } from '../../bench/faults/workload.js';
import { cpuRatios, type Figures, type FleetResult, LOW_RATE } from '../../bench/fleet/result.js';
import type { InvalidationResult } from '../../bench/invalidation/result.js';
import type { NestReader } from '../../bench/invalidation/workload.js';
import type { Figures as ShopFigures, ShopResult } from '../../bench/shop/result.js';
import { SHOP_TITLES } from '../../bench/shop/shop-table.js';
import { CONTENDERS as SHOP_CONTENDERS, REPLICAS as SHOP_REPLICAS, WRITE_PERCENT } from '../../bench/shop/workload.js';
import { mergeRows, type SavedRuns } from '../saved-runs.js';
import type { SavedSimulation } from '../simulation/runner.js';
import { markdownTable, medianText, numberText, paragraphs, roughMedianText } from '../text.js';
import { runsByNode } from './shop.js';

/** A question, gwyh's answer, and that of what a team would use instead. Empty if it was not measured. */
type Rows = [question: string, gwyh: string, other: string][];

/** The README's tables: the same figures, whichever side they favour. */
export function headline(saved: SavedRuns): string {
  const rows = [frozenReplica, nestHit, largestCluster].flatMap(rowsOf => rowsOf(saved));
  return paragraphs([
    ...shopParagraphs(saved),
    ...fleetParagraphs(saved),
    markdownTable(['', 'gwyh', 'For comparison'], rows),
  ]);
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

function fleetParagraphs(saved: SavedRuns): string[] {
  const measured = saved.read<FleetResult>('fleet').flatMap(({ rows }) => rows);
  if (measured.length === 0) return [];
  const rows = measured
    .filter(({ eventsPerSecond }) => eventsPerSecond === LOW_RATE)
    .map(row => {
      const own = (name: keyof Figures): string => roughMedianText(row.runs.map(run => run.gwyh?.[name]));
      const redisMs = roughMedianText(row.runs.map(run => run.redis?.p50Ms));
      return [`${row.replicas}`, own('coreShare'), roughMedianText(cpuRatios(row)), own('p50Ms'), redisMs];
    });
  return [
    `The controller above, with ${LOW_RATE} events a second from all replicas together, beside Nest's Redis transport:`,
    markdownTable(['Replicas', '% of a core each', 'CPU, times Redis', 'Median latency, ms', 'With Redis, ms'], rows),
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

function nestHit(saved: SavedRuns): Rows {
  const runs = saved.read<InvalidationResult>('invalidation').flatMap(({ nestHitsUs = [] }) => nestHitsUs);
  if (runs.length === 0) return [];
  const describe = (reader: NestReader): string => `${medianText(runs.map(run => run.small[reader]))} µs`;
  const ours = `${describe('decorator')}, or ${describe('store')} through cache-manager`;
  return [['A cache hit in a Nest application', ours, `cache-manager on a local Redis: ${describe('redis')}`]];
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
