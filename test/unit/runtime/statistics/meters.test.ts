import { expect, it } from 'vitest';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { Meters } from '../../../../lib/runtime/statistics/meters.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';

const sum = values => values.reduce((a, b) => a + b, 0);

it('times few events of a busy pattern, and still estimates the whole histogram', () => {
  let now = 0;
  const { meter } = new Meters({ now: () => now }).addHandler({ kind: 'event', pattern: 'a' });
  let timed = 0;
  for (let i = 0; i < 100_000; i++) {
    now = i / 1_000;
    const stop = meter.sample();
    now += i % 10 === 0 ? 80 : 2;
    stop?.();
    timed += Number(stop !== undefined);
  }
  const { buckets, sumMs } = meter.read().latency;
  expect(timed).toBeLessThan(1_000);
  expect(sum(buckets)).toBeGreaterThan(99_800);
  expect(sumMs / sum(buckets)).toBeCloseTo(9.8, 0);
  expect(meter.sample()).toBeDefined();
});

it('keeps the totals per service when the patterns overflow, and bounds the services too', () => {
  const meters = new Meters(performance);
  for (let i = 0; i < 2_000; i++) meters.requested(`user.${i}`, i % 2 ? 'users' : 'orders').count++;
  expect(sum(meters.read().map(({ to, count }) => (to === 'users' ? count : 0)))).toBe(1_000);
  for (let i = 0; i < 2_000; i++) meters.requested('a', `service ${i}`).count++;
  expect(meters.read()).toHaveLength(400 + 65);
});

it('bounds the bytes of long patterns', () => {
  const meters = new Meters(performance);
  for (let i = 0; i < 200; i++) meters.emitted(String(i).padEnd(10_000, '\0')).count++;
  expect(JSON.stringify(meters.read()).length).toBeLessThan(140_000);
  expect(sum(meters.read().map(({ count }) => count))).toBe(200);
});

it('lists channels and served names while they have a listener, and not the status service', async () => {
  const network = new VirtualNetwork();
  const logger = { log() {}, warn() {}, error() {} };
  const [a, b] = [1, 2].map(() => new GwyhNode({ network, logger }));
  const stops = [1, 2].map(() => b.channel('cache').onBroadcast(() => {}));
  const others = [b.serve('get', () => {}, { namespace: 'lib' }), b.onBroadcast(() => {})];
  await network.until(Promise.all([a.ready(), b.ready()]));
  for (const stop of stops) {
    await network.until(a.channel('cache').broadcast(Uint8Array.of(1)));
    await network.run(100);
    expect(b.statistics()).toMatchObject({
      takesAnyEvent: true,
      patterns: [{ pattern: 'channel:cache', count: a.statistics().patterns[0].count }, { pattern: 'lib:get' }],
    });
    stop();
  }
  for (const stop of others) stop();
  expect(b.statistics()).toEqual({ patterns: [], takesAnyEvent: false, avoided: [] });
});
