import { medianAtMost, type Verdict } from '../verdicts.js';
import { ratiosOf, type ShopResult } from './result.js';
import { SHOP_TITLES } from './shop-table.js';

/** The limits are meant for Node.js 24. */
export function judge({ runs }: ShopResult): Verdict[] {
  return [
    ...medianAtMost(`${SHOP_TITLES.gwyh} / lru-cache`, 'CPU', ratiosOf(runs, 'lru', 'cpuUs'), 1.1),
    ...medianAtMost(`${SHOP_TITLES.gwyh} / cache-manager`, 'CPU', ratiosOf(runs, 'redis', 'cpuUs'), 0.78),
    ...medianAtMost(`${SHOP_TITLES.gwyh} / cache-manager`, 'p50', ratiosOf(runs, 'redis', 'p50Ms'), 0.7),
    ...(['distributeOnly', 'distribute'] as const).flatMap(own => {
      const row = `${SHOP_TITLES[own]} / cache-manager`;
      return [
        ...medianAtMost(row, 'loads', ratiosOf(runs, 'redis', 'loadsPerThousand', own), 1.3),
        ...medianAtMost(row, 'p50', ratiosOf(runs, 'redis', 'p50Ms', own), 1),
      ];
    }),
  ];
}
