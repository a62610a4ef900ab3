import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';
import { createCache } from 'cache-manager';
import { onTestFinished, vi } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { BackgroundTimer } from '../../../lib/runtime/internal.js';
import { NodeCluster } from './node-cluster.js';

const EPOCH = Date.UTC(2030, 0);

/** Captured before any test has missed a key. */
const inFreshContext = AsyncResource.bind(work => work());

/**
 * Instances with a cache manager on the Keyv store. Their wall clocks and housekeeping follow the virtual network.
 * `instance.call()` runs a request in a context of its own until it ends, and `instance.begin()` only starts it.
 */
export function createStoreCluster(seed = 1, conditions = { latencyMs: 0.5 }) {
  // Several instances can run in one step, before the promise callbacks of any.
  const owners = new AsyncLocalStorage();
  let latest;
  const current = () => owners.getStore() ?? latest;
  const runAs = (instance, work) => owners.run((latest = instance), work);
  const cluster = new NodeCluster(seed, { conditions, createNode });
  const { network } = cluster;
  const spies = [
    vi.spyOn(BackgroundTimer.prototype, 'start').mockImplementation(function (delayMs) {
      if (!this.isRunning) current().network.schedule(network.now() + delayMs, this.fire);
      this.isRunning = true;
    }),
  ];
  // A spy would record millions of calls.
  const { now } = Date;
  Date.now = () => Math.floor(EPOCH + network.now() + (current()?.skewMs ?? 0));
  onTestFinished(() => {
    Date.now = now;
    for (const spy of spies) spy.mockRestore();
  });

  function createNode({ skewMs = 0, store: storeOptions = {}, storesOf = store => [store], ...options }, instance) {
    const { run } = instance;
    instance.run = callback => run.call(instance, () => runAs(instance, callback));
    latest = instance;
    const node = new GwyhNode({ service: 'shop', ...options });
    const store = new GwyhKeyvStore(node, { sharedStoreLagMs: 0, ...storeOptions });
    const cache = createCache({ stores: storesOf(store) });
    const begin = request =>
      new Promise(resolve => {
        const serve = () => runAs(instance, () => resolve(request(cache)));
        instance.network.schedule(network.now(), () => inFreshContext(serve));
      });
    Object.assign(instance, { skewMs, store, cache, begin, call: request => network.until(begin(request)) });
    return node;
  }

  /** Resolves when the instance has its copy, as when it begins to serve HTTP. */
  async function startReplica(options = {}) {
    const peers = cluster.running.slice(-3).map(({ host }) => `${host}:6969`);
    const instance = await cluster.start({ peers, ...options });
    await instance.call(() => instance.store.has('ready'));
    return instance;
  }

  async function startReplicas(count: number, options = {}) {
    const replicas = [];
    for (let i = 0; i < count; i++) replicas.push(await startReplica(options));
    await network.run(2_000);
    return replicas;
  }

  /** Resolves with the virtual milliseconds that the work takes. */
  async function timed(work) {
    const startedAt = network.now();
    await work();
    return network.now() - startedAt;
  }

  return Object.assign(cluster, { current, startReplica, startReplicas, timed });
}

/** What each instance reads for a key. */
export async function readAll(instances, key: string) {
  const values = [];
  for (const instance of instances) values.push(await instance.call(cache => cache.get(key)));
  return values;
}
