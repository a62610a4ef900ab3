import { onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

export const times = (length, create) => Array.from({ length }, (_, i) => create(i));

/** The parts behind a `GwyhCache`, for a test of one of them. */
export const partsOf = cache => cache['storage'];

/** The parts of a cache whose node has not started, and reads the time from `now()`. */
export function createParts(options = {}, now = () => 0) {
  const { node, network } = new NodeCluster().createInstance();
  network.now = now;
  return partsOf(new GwyhCache(node, options));
}

/**
 * Joined replicas on a network without delay. `performance.now()` is 5 s ahead of their clock.
 * `instance`, `node`, `logs` and `warnings` belong to the first.
 */
export async function startLab(size = 2, options = {}) {
  const defaults = () => ({ service: 'shop', ...options });
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 0 }, defaults });
  const clock = cluster.network;
  performance.now = () => 5_000 + clock.now();
  onTestFinished(() => void delete performance.now);
  const nodes = await cluster.add(size);
  const [instance] = cluster.instances;
  const logs = [];
  instance.logger.log = line => logs.push(line);
  return {
    cluster,
    clock,
    nodes,
    instance,
    node: instance.node,
    logs,
    warnings: instance.warnings,
    /** Makes the first node look as if its host had been suspended. */
    suspend: () => void vi.spyOn(instance.network, 'wallClock').mockReturnValue(clock.wallClock() + 60_000),
    /** Makes the first node look at its socket before the next hit, as on a real network. That ends when `clock` runs. */
    holdInput() {
      instance.network.afterReactions = callback => void Promise.resolve().then(() => process.nextTick(callback));
    },
  };
}

/** Records how a promise ends. */
export function follow(promise) {
  const state = { isDone: false };
  promise.then(
    value => Object.assign(state, { isDone: true, value }),
    error => Object.assign(state, { isDone: true, error }),
  );
  return state;
}
