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
