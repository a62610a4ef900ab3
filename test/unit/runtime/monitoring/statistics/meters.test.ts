import { expect, it } from 'vitest';
import { GwyhNode } from '../../../../../lib/runtime/index.js';
import { Meters } from '../../../../../lib/runtime/monitoring/statistics/meters.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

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

it('shortens an error between characters, and hides a cluster key in it', () => {
  const meter = new Meters(performance).emitted('a');
  const kept = message => (meter.recordError({ name: 'Error', message }), meter.readLastError().message);
  expect(kept('x'.repeat(300))).toBe('x'.repeat(300));
  expect(kept(`${'x'.repeat(299)}😀`)).toBe(`${'x'.repeat(299)}…`);
  expect(kept(`${'x'.repeat(280)} hex:${'ab'.repeat(32)}`)).toBe(`${'x'.repeat(280)} <redacted>`);
  expect(kept({ not: 'text' })).toBe('');
});

function keptMessageOf(message) {
  const meter = new Meters(performance).emitted('a');
  meter.recordError({ name: 'Error', message });
  return meter.readLastError().message;
}

it.each([
  'Cannot reach postgres://app:PASSWORD@db:5432/shop, try later',
  'redis://:PASSWORD@[::1]:6379',
  'smtp://ada@example.com:PASSWORD@mail and amqp://guest:PASSWORD@queue',
  '{"url":"mongodb+srv://app:PASSWORD@a,b/shop","owner":"ada@example.com"}',
  'postgres://db/shop?user=app&password=PASSWORD&ssl=true',
  'sqlserver://db:1433;user=app;Password=PASSWORD;encrypt=true',
])('hides the password in the error %s', template => {
  for (const password of ['hunter2', '1234', 'p@ss/w#r:d?', 'gr%C3%BC']) {
    expect(keptMessageOf(template.replaceAll('PASSWORD', password))).toBe(
      template.replaceAll('PASSWORD', '<redacted>'),
    );
  }
});

it.each(['http://api:8080/users/ada@example.com', 'http://[::1]:80/@ada', 'ssh://git@host:22 refused ada@example.com'])(
  'keeps the error %s, which has no password',
  message => expect(keptMessageOf(message)).toBe(message),
);

it.each(['https://TOKEN@host/repo', 'nats://TOKEN@host:4222 is down', 'https://TOKEN:@host', 'https://TOKEN:x@host'])(
  'hides the token in the error %s',
  template => {
    for (const token of ['s3cr3t'.repeat(4), 's3cr3t'.repeat(200)]) {
      expect(keptMessageOf(template.replace('TOKEN', token))).toMatch(/^\w+:\/\/<redacted>[@:…]/);
    }
  },
);

it("hides a password that is longer than an error's excerpt", () => {
  expect(keptMessageOf(`mysql://app:${'token'.repeat(300)}@db`)).toBe('mysql://app:<redacted>…');
});

it('reports the newest errors that fit 64 KiB', () => {
  let now = 0;
  const meters = new Meters({ now: () => now });
  for (; now < 500; now++) {
    const { meter } = meters.addHandler({ kind: 'event', pattern: `p${now}` });
    meter.recordError({ name: '\0'.repeat(1_000), message: '\0'.repeat(1_000) });
  }
  const errors = meters.read().flatMap(({ lastError }) => lastError ?? []);
  expect(errors.map(({ ageMs }) => ageMs)).toEqual(Array.from({ length: 26 }, (_, i) => 26 - i));
  expect(Buffer.byteLength(JSON.stringify(errors))).toBeLessThan(65_536);
});

const blocked = (count, blockedBy, waitedMs, pattern = 'a') =>
  Array.from({ length: count }, () => ({ pattern, group: 'g', blockedBy, waitedMs }));

it('names the key whose events have waited longest in total, and counts none of them as waiting', () => {
  const events = [...blocked(1, 'old', 60_000), ...blocked(50, 'busy', 9_000), ...blocked(90, 'burst', 10)];
  expect(new Meters(performance).deliveries.read([...events, ...blocked(2, undefined, 5)])).toMatchObject([
    { waiting: 2, waitingForKey: 141, oldestMs: 60_000, busiestKey: { key: 'busy', waiting: 50, oldestMs: 9_000 } },
  ]);
});

it('masks a token in the busiest key', () => {
  const [{ busiestKey }] = new Meters(performance).deliveries.read(blocked(1, `cart:${'7e1d'.repeat(8)}`, 1));
  expect(busiestKey.key).toMatch(/^cart:…\w{6}$/);
});

it('names a key for the 32 deliveries with the most blocked events', () => {
  const events = Array.from({ length: 40 }, (_, i) => blocked(i + 1, 'key', 1, 'p:'.repeat(i + 1))).flat();
  const rows = new Meters(performance).deliveries.read(events);
  expect(rows.map(row => row.busiestKey !== undefined)).toEqual([...Array(8).fill(false), ...Array(32).fill(true)]);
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
