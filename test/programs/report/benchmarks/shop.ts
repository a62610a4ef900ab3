import type { ShopResult, ShopRun } from '../../bench/shop/result.js';
import { SHOP_COLUMNS, SHOP_LOAD, shopCells } from '../../bench/shop/shop-table.js';
import { TURN_SECONDS } from '../../bench/shop/workload.js';
import type { SavedRun } from '../saved-runs.js';
import { groupBy, markdownTable } from '../text.js';
import type { Section } from './section.js';

type SavedShop = ShopResult & SavedRun;

/** The runs of each major version of Node.js, newest first. */
export function runsByNode(results: readonly SavedShop[]): { node: string; runs: ShopRun[] }[] {
  const nodeOf = ({ environment }: SavedShop): string => environment.node.replace(/v(\d+).*/, '$1');
  return groupBy(results, nodeOf)
    .map(same => ({ node: nodeOf(same[0]!), runs: same.flatMap(({ runs }) => runs) }))
    .toSorted((a, b) => b.node.localeCompare(a.node, 'en', { numeric: true }));
}

export const shop: Section<ShopResult> = {
  name: 'shop',
  title: 'An HTTP request',
  countRuns: results => results.flatMap(({ runs }) => runs).length,
  body(results) {
    const { versions, warmUpSeconds, turns } = results[0]!;
    return [
      `${SHOP_LOAD} Reads and writes choose the nth product about 1/n as often as the first.
No entry expires.`,
      `- **cache-manager on Redis** is \`wrap()\` and \`del()\` of \`CacheModule\`. The replicas share its entries, as they do on [\`GwyhKeyvStore\`](../guides/cache-store.md).
- **lru-cache with pub/sub** is \`get()\` and \`set()\` in each replica, with deletions published through Redis.
- **gwyh** is \`@GwyhCached()\` and \`@GwyhInvalidates()\`, with the default options, or with \`distribute\`. The decorated method contains the transaction.`,
      `After ${warmUpSeconds} s of warm-up at full speed, the contenders take turns of ${TURN_SECONDS} s with the same requests, which arrive at random times.
A run has ${turns} turns of each, and all runs use the same processes. Redis ${versions.redis} and gwyh use loopback. PostgreSQL ${versions.postgres}
uses a Unix socket, without \`fsync\` or an ORM, so a load is cheaper than in most applications.`,
      `CPU is that of the replicas, PostgreSQL and Redis during the contender's turns. A load is a query for a product's rows. A read is stale
if it misses a write that was answered before the read was sent; that column is the total.`,
      ...runsByNode(results).map(({ node, runs }) =>
        markdownTable(
          [`${node}, ${runs.length === 1 ? 'one run' : `${runs.length} runs`}`, ...SHOP_COLUMNS],
          shopCells(runs),
        ),
      ),
      `By default, each replica loads a value for itself, so the database gets more loads than with Redis.
With [\`distribute\`](../guides/cache-distribute.md), the replicas share a load instead, for more CPU and a higher p99.
The replicas of the [Keyv store](../guides/cache-store.md) share their values too.`,
    ];
  },
};
