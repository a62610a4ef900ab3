import type { ScaleResult } from '../../bench/scale/result.js';
import type { Figures, ShopResult } from '../../bench/shop/result.js';
import { SHOP_TITLES } from '../../bench/shop/shop-table.js';
import { CONTENDERS, REPLICAS, WRITE_PERCENT } from '../../bench/shop/workload.js';
import type { SavedRuns } from '../saved-runs.js';
import { markdownTable, paragraphs, roughMedianText } from '../text.js';
import { scaleHeadline } from './scale.js';
import { runsByNode } from './shop.js';

const MEASURES: Record<string, (figures: Figures) => number> = {
  'Median latency, ms': ({ p50Ms }) => p50Ms,
  'p99 latency, ms': ({ p99Ms }) => p99Ms,
  'CPU per request, ms': ({ cpuUs }) => cpuUs / 1_000,
  'Database loads per 1,000 requests': ({ loadsPerThousand }) => loadsPerThousand,
};

/** The README's table: every measured contender, whichever side the figures favour. */
export function headline(saved: SavedRuns): string {
  const [newest] = runsByNode(saved.read<ShopResult>('shop'));
  if (newest === undefined) return '';
  const rows = CONTENDERS.flatMap(contender => {
    const runs = newest.runs.flatMap(run => run[contender] ?? []);
    const cells = Object.values(MEASURES).map(measure => roughMedianText(runs.map(measure)));
    return runs.length === 0 ? [] : [[SHOP_TITLES[contender], ...cells]];
  });
  return paragraphs([
    ...scaleHeadline(saved.read<ScaleResult>('scale')),
    `HTTP requests to a shop with ${REPLICAS} replicas and PostgreSQL, with ${WRITE_PERCENT} % writes, on ${newest.node}:`,
    markdownTable(['Cache', ...Object.keys(MEASURES)], rows),
  ]);
}
