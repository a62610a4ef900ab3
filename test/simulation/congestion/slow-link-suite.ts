import { expect, it } from 'vitest';
import type { PathModel } from '../../../lib/testing/path-model.js';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

/** Each host sends at a limited rate; 200 ms of that wait in its modem, the rest is dropped. */
class SlowLines implements PathModel {
  private readonly free = new Map<number, number>();

  constructor(private readonly kbitPerSecond: number) {}

  arrival(from: number, _to: number, bytes: number, now: number): number {
    const begins = Math.max(now, this.free.get(from) ?? 0);
    if (begins - now > 200) return Infinity;
    const sent = begins + (8 * bytes) / this.kbitPerSecond;
    this.free.set(from, sent);
    return sent + 30;
  }

  received(_to: number, _bytes: number, now: number): number {
    return now;
  }
}

/** Whether two messages of 1 MB reach both other nodes within `maxMs`. */
function delivers(seed: number, kbitPerSecond: number, maxMs: number): boolean {
  const cluster = new VirtualCluster({ seed, checkEvery: 1_000, paths: new SlowLines(kbitPerSecond) });
  const [origin, ...others] = [cluster.add(), cluster.add(), cluster.add()];
  cluster.join();
  cluster.advance(5_000);
  for (let i = 0; i < 2; i++) expect(origin.broadcast(new Uint8Array(1_000_000))).toBe('accepted');
  const haveArrived = () => others.every(({ arrivals }) => arrivals.length === 2);
  return cluster.network.advanceUntil(haveArrived, maxMs);
}

export function testSlowLinks(seeds: number[], slowerSeeds: number[]) {
  it.each(seeds)('large messages that take over a minute at 480 kbit/s arrive: seed %i', seed => {
    expect(delivers(seed, 480, 100_000)).toBe(true);
  });

  it.each(slowerSeeds)('large messages that take four minutes at 128 kbit/s arrive: seed %i', seed => {
    expect(delivers(seed, 128, 375_000)).toBe(true);
  });
}
