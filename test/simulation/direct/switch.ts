// Nest servers and clients in a `NodeCluster`, each behind a switch port with a rate of its own.
import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment } from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** What a switch queues for a port before it drops, ms. */
const BUFFER_MS = 50;

export const upTo = (length: number) => Array.from({ length }, (_, i) => i);

/** A cluster for `addHost()`. Its `loss` is the share of datagrams that is lost. */
export function createSwitch(seed = 1, latencyMs = 0.25) {
  const random = new SeededRandom(seed);
  function arrival(_from, to, bytes, now) {
    const host = hosts.byPort[to];
    const start = Math.max(now, host?.freeAt ?? 0);
    if (host === undefined || start - now > BUFFER_MS || random.unit() < hosts.loss) return Infinity;
    host.freeAt = start + (8 * bytes) / (1_000 * host.mbit);
    return host.freeAt + latencyMs;
  }
  const paths = { arrival, received: (_host, _bytes, now) => now };
  const hosts = Object.assign(createDeployment(seed, {}, { patterns: [] }, paths), { stepMs: 5, loss: 0, byPort: [] });
  return hosts;
}

/** Starts an instance, without waiting for its join. Each handler gets the event's data, and its host. */
export async function addHost(hosts, handlers = {}, { mbit = 1_000, server: serverOptions = {}, ...options } = {}) {
  const { network } = hosts;
  const host = await hosts.start(options);
  const { node, logger } = host;
  const server = new GwyhServer(node, { logger, wildcards: true, requests: true, ...serverOptions });
  const client = new GwyhClientProxy(node, { logger, requests: true });
  Object.assign(host, { server, client, mbit, freeAt: 0, got: [], longestEmitMs: 0 });
  hosts.byPort[network.numberOf(host.endpoint)] = host;
  for (const [pattern, handle] of Object.entries(handlers)) {
    const handler = (data, context) => {
      host.got.push({ ...data, sequence: context.getSequence(), delayMs: network.now() - data.at });
      return handle?.(data, host);
    };
    server.addHandler(pattern, handler, true);
  }
  server.listen(() => undefined);
  return Object.assign(host, {
    ids: () => host.got.map(({ id }) => id),
    async emit(pattern: string, id = 0, bytes = 0) {
      const at = network.now();
      await lastValueFrom(client.emit(pattern, { id, at, text: 'x'.repeat(bytes) }));
      host.longestEmitMs = Math.max(host.longestEmitMs, network.now() - at);
    },
  });
}

export async function joinAll(hosts: NodeCluster) {
  await hosts.until(() => hosts.isWhole);
  await hosts.pass(2_000, 50);
}

/** Awaits one emit after another for this long, 4,000 a second at most. Resolves with their number. */
export async function emitLoop(hosts: NodeCluster, emitter, pattern: string, ms: number, bytes = 0) {
  const loop = { sent: 0, isDone: false, end: hosts.network.now() + ms };
  void (async () => {
    while (hosts.network.now() < loop.end) {
      await emitter.emit(pattern, loop.sent++, bytes);
      if (loop.sent % 40 === 0) await hosts.sleep(10);
    }
    loop.isDone = true;
  })();
  while (!loop.isDone) await hosts.pass(5);
  return loop.sent;
}
