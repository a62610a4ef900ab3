import { expect, it } from 'vitest';
import type { PathModel } from '../../../lib/testing/path-model.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

/** Lines of 20 Mbit/s with a buffer of 100 ms. */
class Line implements PathModel {
  latencyMs = 20;
  private readonly freeAt = new Map<number, number>();

  arrival(from: number, to: number, bytes: number, now: number): number {
    const way = 1_000 * from + to;
    const at = Math.max(now, this.freeAt.get(way) ?? 0);
    if (at - now > 100) return Infinity;
    this.freeAt.set(way, at + (bytes + 42) / 2_500);
    return this.freeAt.get(way)! + this.latencyMs;
  }

  received(_: number, __: number, now: number): number {
    return now;
  }
}

it('the latency of occasional messages does not keep growing after the route becomes longer', () => {
  const line = new Line();
  const cluster = new VirtualCluster({ seed: 3, paths: line, checkEvery: 0 });
  const [sender, receiver] = [cluster.add(), cluster.add()];
  cluster.join();
  cluster.advance(5_000);
  const times: number[] = [];
  for (let i = 0; i < 60; i++) {
    if (i === 10) line.latencyMs = 50;
    const sentAt = cluster.network.now();
    sender.broadcast(new Uint8Array(400_000));
    sender.drain();
    cluster.advance(2_000);
    times.push((receiver.arrivals.at(-1)?.at ?? Infinity) - sentAt);
  }
  // 160 ms at the rate of the line, and the way.
  const later = times.slice(40).sort((a, b) => a - b);
  expect(later[10]).toBeLessThan(600);
});
