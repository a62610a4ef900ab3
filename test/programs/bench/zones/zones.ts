import type { Bench } from '../bench.js';
import { listOption } from '../list-option.js';
import { textTable } from '../text-table.js';
import type { LoadName } from './loads.js';
import { copiesPerZone, type Latency, type Layout, SimulatedSite } from './simulated-site.js';

export const SIZES = [6, 6, 6];
export const ZONE_MS = 1;
export const REGION_MS = 80;
const STRATEGIES = ['nearest', 'prefer-local', 'hub-and-spoke', 'uniform', 'prefer-remote'] as const;

interface StrategyFigures {
  readonly strategy: string;
  readonly copies: Record<LoadName, number>;
  readonly zonesMs: Latency;
  readonly regionsMs: Latency;
}

export interface ZonesResult {
  readonly strategies: readonly StrategyFigures[];
}

const ZONES_HEAD = [
  'Strategy',
  'Copies, quiet',
  'Busy',
  'Burst',
  `p50 / p99 at ${ZONE_MS} ms`,
  `p50 / p99 at ${REGION_MS} ms`,
];

function zonesRows({ strategies }: ZonesResult): string[][] {
  return strategies.map(({ strategy, copies, zonesMs, regionsMs }) => [
    strategy,
    ...[copies.quiet, copies.busy, copies.burst].map(value => value.toFixed(1)),
    ...[zonesMs, regionsMs].map(({ p50, p99 }) => `${p50.toFixed(2)} / ${p99.toFixed(2)}`),
  ]);
}

export const zones: Bench<ZonesResult> = {
  summary: 'copies that cross zones and latency with each strategy, on a simulated network',
  async run({ args, progress }) {
    const sizes = listOption(args, '--nodes')?.map(Number) ?? SIZES;
    const only = listOption(args, '--only');
    const strategies: StrategyFigures[] = [];
    for (const strategy of STRATEGIES.filter(name => only?.includes(name) ?? true)) {
      progress(strategy);
      strategies.push(await measure({ sizes, strategy, remoteMs: ZONE_MS, seed: 1 }));
    }
    return { strategies };
  },
  table: result => textTable(ZONES_HEAD, zonesRows(result)),
};

async function measure(layout: Layout): Promise<StrategyFigures> {
  const site = await SimulatedSite.start(layout);
  const copies = await copiesPerZone(site, layout);
  const regions = await SimulatedSite.start({ ...layout, remoteMs: REGION_MS });
  return { strategy: layout.strategy, copies, zonesMs: await site.latency(), regionsMs: await regions.latency() };
}
