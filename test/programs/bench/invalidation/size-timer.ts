/** Times the operations of a full `GwyhCache` of one size, in a process of its own. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { pause, serveQuestions, until } from '../processes.js';
import type { SizeFigures } from './result.js';
import { keyOf, TTL_MS, valueOf } from './workload.js';

const entries = Number(process.argv[2]);
const calls = Math.min(entries, 20_000);
const node = new GwyhNode({ bind: '127.0.0.1:0', peers: [], logger: { log() {}, warn() {}, error: console.error } });
await node.start();
const cache = new GwyhCache(node, { maxEntries: entries, ttlMs: TTL_MS });
const read = (id: number) => cache.wrap(keyOf(id), () => valueOf(id));

for (let id = 0; id < entries; id++) {
  await read(id);
  // A blocked event loop would flush the cache.
  if (id % 10_000 === 0) await pause(0);
}

let round = 0;

/** A prime stride spreads the keys over the whole cache, and repeats none. */
async function microsecondsOf(call: (id: number) => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  for (let i = 0; i < calls; i++) await call(((round * calls + i) * 7_919) % entries);
  return (1_000 * (performance.now() - startedAt)) / calls;
}

async function timeOperations(): Promise<SizeFigures> {
  round++;
  if (cache.stats().entries !== entries) throw new Error('The cache is not full.');
  const hitUs = await microsecondsOf(read);
  const invalidationUs = await microsecondsOf(id => cache.invalidate(keyOf(id)));
  return { hitUs, invalidationUs, missUs: await microsecondsOf(read) };
}

/** Lets all entries expire at once. Returns the event loop's longest delay until they are released, ms. */
async function timeRelease(): Promise<number> {
  // The node has its own reference to the real clock.
  const real = performance;
  Object.defineProperty(globalThis, 'performance', { value: { now: () => real.now() + 2 * TTL_MS } });
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();
  await until(() => cache.stats().entries === 0, 120_000, 'the release of expired entries');
  return delays.max / 1e6;
}

serveQuestions<{ isLast?: boolean }>('ready', ({ isLast }) => (isLast ? timeRelease() : timeOperations()));
