import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { Bottleneck, Clock } from './bottleneck/bottleneck.js';
import { OurSender } from './bottleneck/our-sender.js';
import { TcpSender } from './bottleneck/tcp-sender.js';
import { run } from './bottleneck-run.js';

/** Jain's index: 1 when all have the same, 1/n when one has everything. */
function fairness(shares: readonly number[]): number {
  const sum = shares.reduce((a, b) => a + b, 0);
  return sum ** 2 / (shares.length * shares.reduce((a, b) => a + b ** 2, 0));
}

describe('a path that loses 30 %', () => {
  // With seed 5 a round told of more losses than it had datagrams: the rate fell to the least, and stayed there.
  it.each([1, 2, 3, 4, 5, 6, 7])('sustains its rate: seed %i', seed => {
    const { share } = run({ mbits: 10, loss: 0.3, deafUntil: 10_000, seed, warmUpMs: 45_000, ms: 30_000 });
    expect(share).toBeGreaterThanOrEqual(0.6);
  });
});

describe('several senders at a bottleneck', () => {
  const settings = [10, 100].flatMap(mbits => [1, 2, 3].map(seed => ({ mbits, seed })));

  it.each(settings)('share it evenly five seconds after one joins late: %o', setting => {
    const { shares, loss } = run({ ...setting, jitterMs: 0.2, ours: [0, 3_000], warmUpMs: 8_000, ms: 8_000 });
    expect(fairness(shares)).toBeGreaterThanOrEqual(0.95);
    expect(shares[0]! + shares[1]!).toBeGreaterThanOrEqual(0.9);
    expect(loss).toBeLessThanOrEqual(0.01);
  });
});

describe('two senders with unequal initial rates', () => {
  it.each([1, 2, 3, 4, 5, 6, 7, 8])('share the link evenly within seconds: seed %i', seed => {
    const { shares } = run({ mbits: 100, jitterMs: 0.2, seed, ours: [0, 150], warmUpMs: 3_000, ms: 10_000 });
    expect(fairness(shares)).toBeGreaterThanOrEqual(0.9);
  });
});

describe('beside a TCP flow that fills the buffer', () => {
  it.each([
    { mbits: 10, ours: [0], tcps: [5_000] },
    { mbits: 10, ours: [5_000], tcps: [0] },
    { mbits: 10, latencyMs: 20, ours: [0], tcps: [0] },
    // Here our sender averages 28 %, and 24 to 33 % in single runs. On the other paths it averages over 40 %.
    { mbits: 100, ours: [0], tcps: [0], minShare: 0.25 },
    { mbits: 100, latencyMs: 20, ours: [0], tcps: [0] },
  ])('neither starves, in the mean of six runs: %o', ({ minShare = 0.3, ...setting }) => {
    const runs = Array.from({ length: 6 }, (_, seed) => {
      return run({ ...setting, jitterMs: 0.2, seed, warmUpMs: 10_000, ms: 20_000 }).shares;
    });
    const shares = [0, 1].map(sender => runs.reduce((sum, each) => sum + each[sender]!, 0) / runs.length);
    expect(Math.min(...shares)).toBeGreaterThanOrEqual(minShare);
  });

  // What arrives by a short buffer shrinks with the window: here a sender gave way to nothing, and stayed there.
  it.each([1, 2, 3, 4, 5])('a sender keeps its share with a buffer of 20 ms: seed %i', seed => {
    const setting = { mbits: 10, bufferMs: 20, latencyMs: 0.2, jitterMs: 0.2, seed, ours: [0], tcps: [0] };
    expect(run({ ...setting, warmUpMs: 10_000, ms: 20_000 }).share).toBeGreaterThanOrEqual(0.25);
  });

  // The first report of a session has none before it: a few ms of data, set against a whole round trip, looked like a slow path.
  it.each([0.1, 20])('a sender keeps its rate when it changes its keys: latency of %d ms', latencyMs => {
    const kept = (seed: number, isRekeyed: boolean) => {
      const clock = new Clock();
      const link = new Bottleneck(clock, 1_250, 50);
      const path = { latencyMs, jitterMs: 0.2, loss: 0, startAt: 0 };
      const [sender] = [
        new OurSender(clock, link, new SeededRandom(seed), path),
        new TcpSender(clock, link, latencyMs, 0),
      ];
      clock.run(15_000 + 100 * seed);
      const { control } = sender.flow;
      const before = control.rate;
      if (isRekeyed) sender.rekey();
      let least = before;
      for (let ms = 0; ms < 300; ms++) {
        clock.run(clock.now + 1);
        least = Math.min(least, control.rate);
      }
      return least / before;
    };
    // The TCP flow causes losses at any time, so the same run without a rekey is the reference.
    const total = (isRekeyed: boolean) =>
      [1, 2, 3, 4, 5, 6, 7, 8].reduce((sum, seed) => sum + kept(seed, isRekeyed), 0);
    expect(total(true) / total(false)).toBeGreaterThanOrEqual(0.95);
  });

  it('a sender regains the whole link and a short queue soon after the TCP flow ends', () => {
    const clock = new Clock();
    const link = new Bottleneck(clock, 1_250, 50);
    const options = { latencyMs: 0.1, jitterMs: 0, loss: 0, startAt: 0 };
    const sender = new OurSender(clock, link, new SeededRandom(1), options);
    const rival = new TcpSender(clock, link, 0.1, 0);
    clock.run(20_000);
    rival.stop();
    clock.run(40_000);
    const before = sender.delivered;
    link.reset();
    clock.run(50_000);
    expect((sender.delivered - before) / 10_000 / link.rate).toBeGreaterThanOrEqual(0.9);
    expect(link.waitPercentile(0.5)).toBeLessThanOrEqual(20);
  });
});
