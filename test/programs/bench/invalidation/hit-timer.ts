/** Times the hits of one cache, in a process of its own so that no other cache's code affects V8's optimizer. */
import { serveQuestions } from '../processes.js';
import { type HitCache, keyOf, listOf, type NestReader, type RowForm, rowsOf, TTL_MS, valueOf } from './workload.js';

/** The kind of value is a `ValueKind`, followed by the URL of Redis, or a number of rows followed by a `RowForm`. */
const [, , , kind, detail] = process.argv;
const rows = Number(kind) || undefined;

const MAX_ROWS = 20_000;
const ENTRIES = detail === 'table' ? 1 : Math.min(1_000, MAX_ROWS / (rows ?? 1));

let loads = 0;
const load = () =>
  rows === undefined ? (kind === 'list' ? listOf : valueOf)(loads++) : rowsOf(loads++, rows, detail as RowForm);

/** Returns the call that reads a key, and loads it on a miss. */
async function createReader(name: HitCache | NestReader): Promise<(key: string) => Promise<unknown>> {
  if (name === 'decorator') return (await import('./nest-readers.js')).readByDecorator(load);
  if (name === 'store') return (await import('./nest-readers.js')).readByCacheManager(load);
  if (name === 'redis') return (await import('./nest-readers.js')).readByCacheManager(load, detail);
  if (name === 'gwyh') {
    const { GwyhNode } = await import('../../../../lib/runtime/index.js');
    const { GwyhCache } = await import('../../../../lib/cache/index.js');
    const logger = { log() {}, warn: console.error, error: console.error };
    const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger });
    await node.start();
    const cache = new GwyhCache(node, { maxEntries: ENTRIES, ttlMs: TTL_MS });
    return key => cache.wrap(key, load);
  }
  if (name === 'lru-cache') {
    const { LRUCache } = await import('lru-cache');
    const cache = new LRUCache<string, object>({ max: ENTRIES, ttl: TTL_MS, fetchMethod: load });
    return key => cache.fetch(key);
  }
  const { BentoCache, bentostore } = await import('bentocache');
  const { memoryDriver } = await import('bentocache/drivers/memory');
  const store = bentostore().useL1Layer(memoryDriver({ maxItems: ENTRIES, serialize: name === 'bentocache' }));
  const cache = new BentoCache({ default: 'store', stores: { store }, ttl: TTL_MS });
  return key => cache.getOrSet({ key, factory: load });
}

const read = await createReader(process.argv[2] as HitCache);
const keys = Array.from({ length: ENTRIES }, (_, id) => keyOf(id));
for (const key of keys) await read(key);

/** Answers with the time of one hit, µs. */
serveQuestions<{ hits: number; clock: 'cpu' | 'elapsed' }>('ready', async ({ hits, clock }) => {
  const startedAt = performance.now();
  const before = process.cpuUsage();
  for (let i = 0; i < hits; i++) await read(keys[i % ENTRIES]!);
  const { user, system } = process.cpuUsage(before);
  if (loads !== ENTRIES) throw new Error(`${loads - ENTRIES} reads of ${process.argv[2]} were not hits.`);
  return (clock === 'cpu' ? user + system : 1_000 * (performance.now() - startedAt)) / hits;
});
