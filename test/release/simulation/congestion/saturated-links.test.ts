import { describe, expect, it } from 'vitest';
import { alwaysGossip } from '../../../support/nodes/gossip-only.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';
import type { PathModel } from '../../../../lib/testing/path-model.js';
import { startCluster, VirtualCluster } from '../../../support/engine/virtual-cluster.js';

/** What waits for a line at most, ms of its time. */
const BUFFER_MS = 50;

/** Each host has a line out and one in, both of so many bytes a ms. */
class Lines implements PathModel {
  /** Larger datagrams are dropped without a word. */
  mtu = Infinity;
  private readonly freeOut: number[] = [];
  private readonly freeIn: number[] = [];

  constructor(
    private readonly rate: number,
    private readonly latencyMs: (from: number, to: number) => number,
  ) {}

  arrival(from: number, to: number, bytes: number, now: number): number {
    return bytes > this.mtu ? Infinity : this.pass(this.freeOut, from, bytes, now) + this.latencyMs(from, to);
  }

  received(host: number, bytes: number, now: number): number {
    return this.pass(this.freeIn, host, bytes, now);
  }

  private pass(free: number[], host: number, bytes: number, now: number): number {
    const begins = Math.max(now, free[host] ?? 0);
    if (begins - now > BUFFER_MS) return Infinity;
    return (free[host] = begins + bytes / this.rate);
  }
}

describe('no event is lost', () => {
  it('among multi-segment events while small ones saturate a link of 10 Mbit/s', () => {
    const cluster = new VirtualCluster({ paths: new Lines(1_250, () => 5), checkEvery: 0 });
    const [origin, other] = [cluster.add(), cluster.add()];
    cluster.join();
    for (let ms = 0, sent = 0; ms < 30_000; ms += 2, cluster.advance(2)) {
      if (ms >= 2_000 + 10_000 * sent && origin.broadcast(new Uint8Array(3_000)) === 'accepted') sent++;
      while (origin.broadcast(new Uint8Array(200)) === 'accepted');
    }
    cluster.advance(5_000);
    expect(other.arrivals.filter(({ payload }) => payload.length === 3_000).length).toBe(3);
  });

  it('in a burst of 120,000 events from a previously quiet origin to a region that is 75 ms away', async () => {
    const heard = new Map<string, number>();
    const cluster = new NodeCluster(1, {
      paths: new Lines(125_000, (from, to) => ((from - to) % 2 === 0 ? 0.3 : 75)),
    });
    const { network } = cluster;
    const [origin, ...others] = await cluster.add(
      Array.from({ length: 6 }, (_, i) => ({ zone: `zone ${i % 2}` })),
      node => node.onBroadcast(() => heard.set(node.id, (heard.get(node.id) ?? 0) + 1)),
    );
    network.advance(30_000);
    alwaysGossip(origin);
    const events = 120_000;
    const loop = { sent: 0 };
    void (async () => {
      while (loop.sent < events) {
        await origin.broadcast(new Uint8Array(200));
        if (++loop.sent % 40 === 0) await new Promise(resolve => network.schedule(network.now() + 1, resolve));
      }
    })();
    for (; loop.sent < events; await network.run(0)) network.advance(1);
    network.advance(30_000);
    expect(others.map(({ id }) => heard.get(id))).toEqual(others.map(() => events));
  });

  it('when the path MTU drops from 1,452 to 1,280 bytes under light traffic', () => {
    const paths = new Lines(125_000, () => 5);
    const cluster = startCluster(8, { paths, checkEvery: 0, engine: { maxDatagramBytes: 1_452 } });
    const [origin, ...others] = cluster.nodes;
    const say = (count: number) => {
      for (let i = 0; i < count; i++) expect(origin!.broadcast(new Uint8Array(120))).toBe('accepted');
    };
    for (let i = 0; i < 20; i++, cluster.advance(100)) say(60);
    cluster.advance(5_000);
    paths.mtu = 1_280;
    for (let i = 0; i < 4; i++, cluster.advance(45_000)) say(12);
    expect(others.map(({ arrivals }) => arrivals.length)).toEqual(others.map(() => 20 * 60 + 4 * 12));
  });

  it('at thousands of events a second on a long path with 30 % loss', () => {
    const cluster = new VirtualCluster({ conditions: { latencyMs: 60, loss: 0.3 }, checkEvery: 0 });
    const [origin, other] = [cluster.add(), cluster.add()];
    cluster.join();
    let accepted = 0;
    for (let ms = 0; ms < 20_000; ms++, cluster.advance(1)) {
      for (let i = 0; i < 5; i++) accepted += Number(origin.broadcast(new Uint8Array(1_000)) === 'accepted');
    }
    cluster.advance(30_000);
    expect(accepted).toBeGreaterThan(50_000);
    expect(other.arrivals.length).toBe(accepted);
  });
});
