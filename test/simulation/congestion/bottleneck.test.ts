import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { Bottleneck, Clock } from './bottleneck/bottleneck.js';
import { OurSender } from './bottleneck/our-sender.js';
import { run } from './bottleneck-run.js';

describe('one sender at a bottleneck', () => {
  // Headers take 3.4 % of the link.
  it.each([
    { mbits: 10, latencyMs: 0.1 },
    { mbits: 100, latencyMs: 0.1 },
    { mbits: 100, latencyMs: 20 },
  ])('fills it without filling its buffer: %o', setting => {
    const { share, loss, waitMs } = run(setting);
    expect(share).toBeGreaterThanOrEqual(0.9);
    expect(loss).toBeLessThanOrEqual(0.01);
    expect(waitMs).toBeLessThanOrEqual(20);
  });

  it('fills a slow link', () => {
    expect(run({ mbits: 1 }).share).toBeGreaterThanOrEqual(0.8);
  });

  // There each datagram takes longer than delays vary elsewhere.
  it.each([1, 2])('leaves a deep buffer of a slow link nearly empty: %d Mbit/s', mbits => {
    const { share, loss, waitMs } = run({ mbits, bufferMs: 1_000, latencyMs: 10, warmUpMs: 30_000, ms: 60_000 });
    expect(share).toBeGreaterThanOrEqual(0.8);
    expect(loss).toBeLessThanOrEqual(0.001);
    expect(waitMs).toBeLessThanOrEqual(100);
  });

  // Right behind data a request for a report was what found such a buffer full: without reports the sender went on too fast.
  it.each([10, 20])('fills it when its buffer is limited by datagram count: latency of %d ms', latencyMs => {
    const { share, loss } = run({ mbits: 10, bufferDatagrams: 30, latencyMs, warmUpMs: 5_000, ms: 20_000 });
    expect(share).toBeGreaterThanOrEqual(0.92);
    expect(loss).toBeLessThanOrEqual(0.07);
  });

  it.each([{ latencyMs: 0.1 }, { latencyMs: 20 }])('leaves a deep buffer nearly empty: %o', setting => {
    expect(run({ mbits: 100, bufferMs: 500, ...setting }).waitMs).toBeLessThanOrEqual(20);
  });

  it('is not slowed down by a path on which delays vary', () => {
    expect(run({ mbits: 100, latencyMs: 20, jitterMs: 10 }).share).toBeGreaterThanOrEqual(0.85);
  });
});

describe('clocks that drift or jump', () => {
  // One that is set by 0.5 ms a second, as ntpd does for hours; one that is set quickly, as by chrony; one that stalled with its host.
  it.each([
    ['slowly', (now: number) => now + 0.0005 * now],
    ['quickly', (now: number) => now + 0.083 * Math.min(6_000, Math.max(0, now - 10_000))],
    ['at once', (now: number) => now + (now > 10_000 ? 2_000 : 0)],
  ])('are not mistaken for queueing delay: %s', (_, receiverClock) => {
    const clock = new Clock();
    const link = new Bottleneck(clock, 1_250, 100);
    const path = { latencyMs: 10, jitterMs: 0, loss: 0, startAt: 0, receiverClock };
    const sender = new OurSender(clock, link, new SeededRandom(1), path);
    clock.run(50_000);
    link.reset();
    const before = sender.delivered;
    clock.run(100_000);
    expect((sender.delivered - before) / 50_000 / link.rate).toBeGreaterThanOrEqual(0.94);
    expect(link.waitPercentile(0.5)).toBeLessThanOrEqual(25);
    expect(link.lossShare).toBeLessThanOrEqual(0.001);
  });
});

/** Five seconds at 100 Mbit/s, and a little more, then so much. */
function slowedTo(mbits: number, laterMs = 0) {
  const clock = new Clock();
  const link = new Bottleneck(clock, 12_500, 50);
  const path = { latencyMs: 5, jitterMs: 0.2, loss: 0, startAt: 0 };
  const sender = new OurSender(clock, link, new SeededRandom(1), path);
  clock.run(5_000 + laterMs);
  link.rate = mbits * 125;
  clock.run(7_000 + laterMs);
  link.reset();
  const before = sender.delivered;
  clock.run(12_000 + laterMs);
  return {
    share: (sender.delivered - before) / 5_000 / link.rate,
    loss: link.lossShare,
    wait: link.waitPercentile(0.5),
  };
}

describe('a path that becomes slow', () => {
  it.each([70, 40, 20, 5])('is followed within two seconds: to %i Mbit/s', mbits => {
    const runs = [0, 100, 200].map(laterMs => slowedTo(mbits, laterMs));
    expect(Math.min(...runs.map(({ share }) => share))).toBeGreaterThanOrEqual(0.85);
    expect(Math.max(...runs.map(({ loss }) => loss))).toBeLessThanOrEqual(0.01);
    expect(runs.reduce((sum, { wait }) => sum + wait, 0) / runs.length).toBeLessThanOrEqual(20);
  });
});

describe('a path that becomes twenty times as slow', () => {
  // While a queue drained nobody looked how much was lost: the path was flooded for many seconds.
  it.each([0, 50, 100, 150, 200, 250])('is not flooded in any phase of the sender: %i ms later', laterMs => {
    expect(slowedTo(5, laterMs).loss).toBeLessThanOrEqual(0.02);
  });
});

describe('losses without congestion', () => {
  it.each([
    { mbits: 10, latencyMs: 0.1 },
    { mbits: 100, latencyMs: 0.1 },
    { mbits: 100, latencyMs: 20 },
  ])('of 30 % leave at least half of the lossless goodput: %o', setting => {
    expect(run({ ...setting, loss: 0.3 }).share).toBeGreaterThanOrEqual(0.5 * run(setting).share);
  });
});

describe('a receiver that was silent until the send rate reached its minimum', () => {
  it.each([{ loss: 0 }, { loss: 0.3 }])('regains the former rate within 30 s of its return: %o', setting => {
    const healthy = run({ mbits: 10, ...setting }).share;
    const { share } = run({ mbits: 10, ...setting, deafUntil: 30_000, warmUpMs: 60_000 });
    expect(share).toBeGreaterThanOrEqual(0.8 * healthy);
  });
});

describe('two senders at a bottleneck where delays vary', () => {
  // Of a queue that is longer than what jitter explains one report has to do, or they flood the buffer.
  it('lose little', () => {
    const runs = [1, 2, 3, 4, 5, 6, 7, 8].map(seed => {
      return run({ mbits: 10, latencyMs: 20, jitterMs: 20, seed, ours: [0, 2_000], warmUpMs: 5_000 }).loss;
    });
    expect(runs.reduce((a, b) => a + b, 0) / runs.length).toBeLessThanOrEqual(0.06);
  });
});
