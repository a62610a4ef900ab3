import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment } from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** What a switch queues for a port before it drops, ms. */
const BUFFER_MS = 50;

/** Nest servers and clients in processes that can stall or crash, each behind a link of `mbit`. */
export class Hosts {
  readonly deployment: NodeCluster;
  readonly all = [];
  /** The share of datagrams that is lost. */
  loss = 0;

  constructor(seed = 1, latencyMs = 0.25) {
    const random = new SeededRandom(seed);
    const arrival = (_from, to, bytes, now) => {
      const host = this.all[to];
      const start = Math.max(now, host?.freeAt ?? 0);
      if (host === undefined || start - now > BUFFER_MS || random.unit() < this.loss) return Infinity;
      host.freeAt = start + (8 * bytes) / (1_000 * host.mbit);
      return host.freeAt + latencyMs;
    };
    this.deployment = createDeployment(seed, {}, {}, { arrival, received: (_host, _bytes, now) => now });
  }

  get network() {
    return this.deployment.network;
  }

  /** Starts an instance, without waiting for its join. Each handler gets the event's data, and its host. */
  async add(handlers = {}, { mbit = 1_000, server: serverOptions = {}, ...options } = {}) {
    const instance = await this.deployment.start({ patterns: [], ...options });
    const { node, warnings, missed } = instance;
    const logger = { log() {}, warn: line => void warnings.push(line), error: line => void warnings.push(line) };
    const server = new GwyhServer(node, { logger, wildcards: true, requests: true, ...serverOptions });
    const client = new GwyhClientProxy(node, { logger, requests: true });
    const host = { instance, node, server, client, warnings, missed, mbit, freeAt: 0, got: [], longestEmitMs: 0 };
    this.all[this.network.numberOf(instance.endpoint)] = host;
    for (const [pattern, handle] of Object.entries(handlers)) {
      const handler = (data, context) => {
        host.got.push({ ...data, sequence: context.getSequence(), delayMs: this.network.now() - data.at });
        return handle?.(data, host);
      };
      server.addHandler(pattern, handler, true);
    }
    server.listen(() => undefined);
    return Object.assign(host, {
      ids: () => host.got.map(({ id }) => id),
      emit: async (pattern: string, id = 0, bytes = 0) => {
        const at = this.network.now();
        await lastValueFrom(client.emit(pattern, { id, at, text: 'x'.repeat(bytes) }));
        host.longestEmitMs = Math.max(host.longestEmitMs, this.network.now() - at);
      },
    });
  }

  async join() {
    await this.deployment.until(() => this.deployment.isWhole);
    await this.pass(2_000, 50);
  }

  async pass(ms: number, stepMs = 5) {
    const { network } = this;
    for (const end = network.now() + ms; network.now() < end; await network.run(0)) network.advance(stepMs);
  }

  sleep(ms: number) {
    return new Promise<void>(resolve => void this.network.schedule(this.network.now() + ms, resolve));
  }

  /** Awaits one emit after another for this long, 4,000 a second at most. Resolves with their number. */
  async loop(emitter, pattern: string, ms: number, bytes = 0) {
    const loop = { sent: 0, isDone: false, end: this.network.now() + ms };
    void (async () => {
      while (this.network.now() < loop.end) {
        await emitter.emit(pattern, loop.sent++, bytes);
        if (loop.sent % 40 === 0) await this.sleep(10);
      }
      loop.isDone = true;
    })();
    while (!loop.isDone) await this.pass(5);
    return loop.sent;
  }

  cut(a, b) {
    this.network.block(a.instance.endpoint, b.instance.endpoint);
    this.network.block(b.instance.endpoint, a.instance.endpoint);
  }
}

export const upTo = (length: number) => Array.from({ length }, (_, i) => i);
