/** The bytes that the replicas send for large pages, on a virtual network. */
import { createCache } from 'cache-manager';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { type Traffic, TRAFFIC } from './result.js';

export async function measureTraffic(seed: number): Promise<Traffic> {
  const network = new VirtualNetwork({ seed, conditions: { latencyMs: 0.3 } });
  const logger = { log() {}, warn: console.error, error: console.error };
  const nodes = Array.from({ length: TRAFFIC.replicas }, () => new GwyhNode({ network, logger, service: 'shop' }));
  const caches = nodes.map(node => createCache({ stores: [new GwyhKeyvStore(node, { sharedStoreLagMs: 0 })] }));
  await network.until(Promise.all(nodes.map(node => node.ready())));
  await network.run(20_000);
  const sent = (): number => nodes.reduce((sum, node) => sum + node.metrics().bytesSent!, 0);
  const before = sent();
  let loads = 0;
  for (let read = 0; read < TRAFFIC.reads; read++) {
    // The chance of page n is about proportional to 1 / n.
    const page = Math.floor((TRAFFIC.pages + 1) ** Math.random());
    const load = (): string => (loads++, 'x'.repeat(TRAFFIC.pageBytes));
    await network.until(caches[read % caches.length]!.wrap(`/pages/${page}`, load));
    await network.run(TRAFFIC.pauseMs);
  }
  const sentBytes = sent() - before;
  await network.until(Promise.all(nodes.map(node => node.close())));
  return { loads, sentBytes, redisBytes: TRAFFIC.reads * TRAFFIC.pageBytes };
}
