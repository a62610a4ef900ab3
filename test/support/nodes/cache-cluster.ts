import { GwyhCache } from '../../../lib/cache/index.js';
import { createDeployment, startInstances } from './deployment.js';

/** Joined nodes on a virtual network, each with the cache that `create` makes for it. */
export async function startCaches(size, create, nodeOptions = {}) {
  const deployment = createDeployment(1, {}, nodeOptions);
  const instances = await startInstances(deployment, size);
  const caches = instances.map(({ node }) => create(node));
  return { deployment, network: deployment.network, instances, caches, settle: () => deployment.pass(200) };
}

/** Starts `cache.wrap()`. Resolves with a function that ends the load and returns the result of `wrap()`. */
export function startLoad(cache, key, options) {
  return new Promise(started => {
    const load = () =>
      new Promise(resolve =>
        started(value => {
          resolve(value);
          return result;
        }),
      );
    const result = cache.wrap(key, load, options);
  });
}

/** Two instances with the caches `a` and `b`, and the warnings of both. */
export async function startPair(options = {}) {
  const warnings = [];
  const logger = { warn: line => warnings.push(line) };
  const cluster = await startCaches(2, node => new GwyhCache(node, { logger, ...options }));
  return { ...cluster, warnings, a: cluster.caches[0], b: cluster.caches[1] };
}

/** A promise, and the function that resolves it. */
export function gate() {
  const { promise, resolve: open } = Promise.withResolvers();
  return { promise, open };
}

/** Reads and fills a Keyv or a store as cache-manager's `wrap()` does, but shares no load between callers. */
export async function readThrough(keyv, key, load) {
  const hit = await keyv.getRaw(key);
  if (hit !== undefined) return hit.value;
  const value = await load();
  await fill(keyv, key, value);
  return value;
}

/** Like `wrap()`, `readThrough()` stores through a second function. That shows the store which late `set()` is a fill. */
async function fill(keyv, key, value) {
  await keyv.set(key, value);
}
