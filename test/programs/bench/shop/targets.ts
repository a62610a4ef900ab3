import { medianAtMost, type Verdict } from '../verdicts.js';
import { ratiosOf, type ShopResult } from './result.js';

/** The limits are meant for Node.js 24. */
export function judge({ runs }: ShopResult): Verdict[] {
  return [
    ...medianAtMost('gwyh / lru-cache', 'CPU', ratiosOf(runs, 'lru', 'cpuUs'), 1.1),
    ...medianAtMost('gwyh / cache-manager', 'CPU', ratiosOf(runs, 'redis', 'cpuUs'), 0.78),
    ...medianAtMost('gwyh / cache-manager', 'p50', ratiosOf(runs, 'redis', 'p50Ms'), 0.7),
    ...medianAtMost(
      'distribute / cache-manager',
      'loads',
      ratiosOf(runs, 'redis', 'loadsPerThousand', 'distribute'),
      1.3,
    ),
    ...medianAtMost('distribute / cache-manager', 'p50', ratiosOf(runs, 'redis', 'p50Ms', 'distribute'), 1),
  ];
}
