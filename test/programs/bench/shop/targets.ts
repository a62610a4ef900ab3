import { medianAtMost, type Verdict } from '../verdicts.js';
import { ratiosOf, type ShopResult } from './result.js';
import { SHOP_TITLES } from './shop-table.js';

export function judge({ runs }: ShopResult): Verdict[] {
  const distribute = `${SHOP_TITLES.distribute} / cache-manager`;
  const store = 'GwyhKeyvStore / Redis';
  return [
    ...medianAtMost(`${SHOP_TITLES.gwyh} / lru-cache`, 'CPU', ratiosOf(runs, 'lru', 'cpuUs'), 1),
    ...medianAtMost(`${SHOP_TITLES.gwyh} / cache-manager`, 'CPU', ratiosOf(runs, 'redis', 'cpuUs'), 0.7),
    ...medianAtMost(`${SHOP_TITLES.gwyh} / cache-manager`, 'p50', ratiosOf(runs, 'redis', 'p50Ms'), 0.7),
    ...medianAtMost(distribute, 'loads', ratiosOf(runs, 'redis', 'loadsPerThousand', 'distribute'), 1.3),
    ...medianAtMost(distribute, 'p50', ratiosOf(runs, 'redis', 'p50Ms', 'distribute'), 1),
    ...medianAtMost(store, 'loads', ratiosOf(runs, 'redis', 'loadsPerThousand', 'store'), 1.2),
    ...medianAtMost(store, 'CPU', ratiosOf(runs, 'redis', 'cpuUs', 'store'), 0.85),
    ...medianAtMost(store, 'p50', ratiosOf(runs, 'redis', 'p50Ms', 'store'), 0.8),
  ];
}
