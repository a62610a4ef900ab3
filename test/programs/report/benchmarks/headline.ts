import type { Figures, InvalidationResult } from '../../bench/invalidation/result.js';
import { type Contender, type HitCache, type NestReader, REPLICAS } from '../../bench/invalidation/workload.js';
import type { Rounds } from '../../bench/requests/rounds.js';
import type { Figures as ShopFigures, ShopResult } from '../../bench/shop/result.js';
import { SHOP_TITLES } from '../../bench/shop/shop-table.js';
import {
  type Contender as ShopContender,
  REPLICAS as SHOP_REPLICAS,
  WRITE_PERCENT,
} from '../../bench/shop/workload.js';
import { medians } from '../../bench/statistics.js';
import type { TransportsResult } from '../../bench/transports/transports.js';
import type { SavedRuns } from '../saved-runs.js';
import type { SavedSimulation } from '../simulation/runner.js';
import { markdownTable, medianText, numberText, paragraphs } from '../text.js';
import { eventSamples } from './events.js';
import { runsByNode } from './shop.js';

/** A question, gwyh's answer, and that of what a team would use instead. Empty if it was not measured. */
type Rows = [question: string, gwyh: string, other: string][];

/** The README's table: the same figures, whichever side they favour. */
export function headline(saved: SavedRuns): string {
  const rows = [httpRequest, nestHit, hit, invalidation, events, request, largestCluster].flatMap(rowsOf =>
    rowsOf(saved),
  );
  return paragraphs([markdownTable(['', 'gwyh', 'For comparison'], rows)]);
}

function httpRequest(saved: SavedRuns): Rows {
  const [newest] = runsByNode(saved.read<ShopResult>('shop'));
  if (newest === undefined) return [];
  const runsOf = (contender: ShopContender): ShopFigures[] => newest.runs.flatMap(run => run[contender] ?? []);
  const rowOf = (question: string, describe: (runs: ShopFigures[]) => string): Rows[number] => {
    // The production checklist asks for `transactions`.
    const ours = [`With \`transactions\`: ${describe(runsOf('transactions'))}`];
    if (runsOf('distribute').length > 0) ours.push(`with \`distribute\` too: ${describe(runsOf('distribute'))}`);
    const others = (['none', 'redis', 'lru'] as const).map(
      other => `${SHOP_TITLES[other]}: ${describe(runsOf(other))}`,
    );
    return [question, ours.join('; '), others.join('; ')];
  };
  return [
    rowOf(
      `An HTTP request to a shop on PostgreSQL, with ${WRITE_PERCENT} % writes, on ${newest.node}`,
      runs =>
        `${medianText(runs.map(run => run.p50Ms))} ms, for ${medianText(runs.map(run => run.cpuUs / 1_000))} ms of CPU`,
    ),
    rowOf(`The database's loads per 1,000 such requests, with ${SHOP_REPLICAS} replicas`, runs =>
      medianText(runs.map(run => run.loadsPerThousand)),
    ),
  ];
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
