import { GwyhNode, type GwyhNodeOptions } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { percentile } from '../../programs/bench/statistics.js';
import { crossedPerEvent, KEYS, type Load, type LoadName, LOADS, scheduleOf, SILENT, type Site } from './loads.js';

export const LOCAL_MS = 0.25;

export interface Layout {
  /** Nodes in each zone. The zones are named `zone-0`, `zone-1` and so on. */
  readonly sizes: readonly number[];
  readonly strategy: NonNullable<GwyhNodeOptions['strategy']>;
  /** One-way delay between zones, ms. */
  readonly remoteMs: number;
  readonly seed: number;
}

export interface Latency {
  readonly p50: number;
  readonly p99: number;
}

const isCrossing = (from: { address: string }, to: { address: string }): boolean =>
  from.address.split('.')[2] !== to.address.split('.')[2];

/** Nodes in zones on a virtual network without a bandwidth limit. */
export class SimulatedSite implements Site {
  crossedBytes = 0;
  /** From emit to delivery in the last load, ms. */
  private latenciesMs: number[] = [];
  readonly nodes: GwyhNode[] = [];
  private readonly network: VirtualNetwork;

  private constructor({ sizes, strategy, remoteMs, seed }: Layout) {
    const network = (this.network = new VirtualNetwork({
      seed,
      conditions: (from, to) => ({ latencyMs: isCrossing(from, to) ? remoteMs : LOCAL_MS, jitterMs: 0.02 }),
    }));
    network.onDatagram = (from, to, { length }) => void (this.crossedBytes += isCrossing(from, to) ? length : 0);
    const options = { network, strategy, keys: KEYS, logger: SILENT, peers: ['10.0.0.1:6969'] };
    for (const [zone, size] of sizes.entries()) {
      for (let i = 1; i <= size; i++) {
        const node = new GwyhNode({ ...options, zone: `zone-${zone}`, bind: `10.0.${zone}.${i}:6969` });
        node.onBroadcast(payload => {
          this.latenciesMs.push(network.now() - new DataView(payload.buffer, payload.byteOffset).getFloat64(0));
        });
        this.nodes.push(node);
      }
    }
  }

  /** Resolves when the links have settled. */
  static async start(layout: Layout): Promise<SimulatedSite> {
    const site = new SimulatedSite(layout);
    for (const node of site.nodes) await node.start();
    await site.pass(90_000);
    return site;
  }

  get now(): number {
    return this.network.now();
  }

  pass(ms: number): Promise<void> {
    return this.network.run(ms);
  }

  /** From emit to delivery, ms: of two events from each node at the quiet rate, then of 40 at the busy rate. */
  async latency(): Promise<Latency> {
    await this.play({ ...LOADS.quiet, events: 2 });
    const quiet = this.latenciesMs;
    await this.play({ ...LOADS.busy, events: 40 });
    const all = [...quiet, ...this.latenciesMs];
    return { p50: percentile(all, 0.5), p99: percentile(all, 0.99) };
  }

  async play(load: Load): Promise<number> {
    const { nodes, now: begunAt } = this;
    const schedule = scheduleOf(load, nodes.length);
    const expected = schedule.length * (nodes.length - 1);
    this.latenciesMs = [];
    for (const { atMs, node } of schedule) {
      if (begunAt + atMs > this.now) await this.pass(begunAt + atMs - this.now);
      const payload = Buffer.alloc(load.bytes);
      payload.writeDoubleBE(this.now);
      void nodes[node]!.broadcast(payload);
    }
    await this.network.runUntil(() => this.latenciesMs.length >= expected, 15_000);
    if (this.latenciesMs.length !== expected) throw new Error(`${this.latenciesMs.length} of ${expected} deliveries.`);
    return schedule.length;
  }
}

/** How often an event enters each other zone: its bytes between zones, relative to those of a single listener. */
export async function copiesPerZone(site: Site, layout: Layout): Promise<Record<LoadName, number>> {
  const single = await crossedPerEvent(
    await SimulatedSite.start({ ...layout, sizes: [1, 1], strategy: 'nearest' }),
    LOADS,
  );
  const crossed = await crossedPerEvent(site, LOADS);
  const copies = (name: LoadName): number => crossed[name] / (layout.sizes.length - 1) / single[name];
  return { quiet: copies('quiet'), busy: copies('busy'), burst: copies('burst') };
}
