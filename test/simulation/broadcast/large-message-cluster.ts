import { cacheBytes } from '../../../lib/engine/broadcast/stream/segment-cache.js';
import { startCluster, type VirtualCluster, type VirtualNode } from '../../support/engine/virtual-cluster.js';

export const MIB = 1_048_576;

export function cluster(nodes: number, maxMessageBytes: number, loss = 0): VirtualCluster {
  const made = startCluster(nodes, {
    checkEvery: 10_000,
    conditions: { latencyMs: 2, loss },
    engine: { maxMessageBytes, repairCache: { maxBytes: cacheBytes(maxMessageBytes), maxAgeMs: 30_000 } },
  });
  return made;
}

/** A message whose every part tells where it belongs. */
export function messageOf(bytes: number, seed: number): Uint8Array {
  const words = new Uint32Array(bytes / 4);
  for (let i = 0; i < words.length; i++) words[i] = i * 2_654_435_761 + seed;
  return new Uint8Array(words.buffer);
}

export const isWhole = (payload: Uint8Array, message: Uint8Array) => Buffer.compare(payload, message) === 0;

/** How many messages are incomplete somewhere, and their bytes. */
export function incomplete(nodes: readonly VirtualNode[]) {
  const gauges = nodes.map(({ engine }) => engine.metrics());
  return {
    messages: gauges.reduce((sum, each) => sum + each.incompleteMessages!, 0),
    bytes: gauges.reduce((sum, each) => sum + each.incompleteBytes!, 0),
  };
}
