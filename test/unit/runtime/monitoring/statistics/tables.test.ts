import { describe, expect, it } from 'vitest';
import { DeliveryTable } from '../../../../../lib/runtime/monitoring/statistics/delivery-table.js';
import { Meters } from '../../../../../lib/runtime/monitoring/statistics/meters.js';
import { patternOfName } from '../../../../../lib/runtime/monitoring/statistics/pattern-of-name.js';

function setUp() {
  const clock = { time: 1_000, now: () => clock.time };
  const meters = new Meters(clock);
  return { clock, meters, meter: meters.emitted('a') };
}

it.each([
  ['\0a', { kind: 'request', pattern: 'a' }],
  ['nest\0a', { kind: 'request', pattern: 'a' }],
  ['library\0a', { kind: 'request', pattern: 'library:a' }],
  ['gwyh.queue:mail\0a', { kind: 'event', pattern: 'a', queue: 'mail' }],
  ['gwyh\0ping', undefined],
  ['gwyh.cache\0fetch', undefined],
])('the name %j is listed as %j', (fullName, info) => {
  expect(patternOfName(fullName)).toEqual(info);
});

const optional = each => Object.keys(each.read()).filter(key => ['broadcasts', 'unhandled'].includes(key));

describe('a meter', () => {
  it('sorts latencies into buckets that include their bound', () => {
    const { clock, meter } = setUp();
    for (const ms of [0.25, 0.5, 1, 30_000, 30_001]) meter.countRequest(clock.time - ms);
    const latency = { buckets: [1, 2, ...Array(11).fill(0), 1, 1], sumMs: 60_002.75 };
    expect(meter.read()).toMatchObject({ count: 5, latency });
  });

  it.each([
    [[], 10_000],
    [[500, 700], 10_000],
    [[1_000, 3_000], 20_000],
  ])('after runs of %j ms counts a handler as stuck from %i ms on', (runs, stuckMs) => {
    const { clock, meter } = setUp();
    for (const ms of runs) {
      const end = meter.time();
      clock.time += ms;
      end();
    }
    const ends = [0, 1].map(ms => ((clock.time += ms), meter.time()));
    expect([stuckMs - 2, 1, 1].map(ms => ((clock.time += ms), meter.read().stuck))).toEqual([undefined, 1, 2]);
    for (const end of ends) end();
    expect(meter.countRunningFor(0)).toBe(0);
  });

  it.each([
    [10, [0, 1, 2, 3]],
    [2, [0, 1, 6, 11]],
    [0, [0, 1, 13, 140]],
  ])('times events that are %i ms apart about every 10 ms, after a gradual start', (gapMs, first) => {
    const { clock, meter } = setUp();
    const timed = Array.from({ length: 200 }, (_, i) => ((clock.time += gapMs), meter.sample() ? i : [])).flat();
    expect(timed.slice(0, 4)).toEqual(first);
    meter.read();
    expect(meter.sample()).toBeDefined();
  });

  it('has the fields for broadcasts only where they apply', () => {
    const { meters, meter } = setUp();
    const others = [meters.requested('a'), meters.addHandler({ kind: 'event', pattern: 'a' }).meter];
    expect([meter, ...others].map(optional)).toEqual([['broadcasts'], [], []]);
    meter.countBroadcast();
    meter.unhandled++;
    expect(meter.read()).toMatchObject({ count: 1, broadcasts: 1, unhandled: 1 });
  });

  it.each([
    [{ name: 7, message: 'x'.repeat(300) }, undefined, { name: '', message: 'x'.repeat(300) }],
    [{ name: 'E', message: 'x'.repeat(301) }, 'id', { name: 'E', message: `${'x'.repeat(300)}…`, eventId: 'id' }],
  ])('keeps the start of its last error, with its age (%#)', (error, eventId, kept) => {
    const { clock, meter } = setUp();
    meter.recordError(error, eventId);
    clock.time += 70;
    expect(meter.readLastError()).toStrictEqual({ ...kept, ageMs: 70 });
  });
});

describe("a node's meters", () => {
  it('list handlers of one pattern together, and let the oldest count', () => {
    const { meters } = setUp();
    const listings = [1, 2, 3].map(() => meters.addHandler({ kind: 'event', pattern: 'a' }));
    expect(listings.map(({ isFirst }) => isFirst)).toEqual([true, false, false]);
    for (let i = 0; i < 2; i++) listings[0].remove();
    expect(listings.slice(1).map(({ isFirst }) => isFirst)).toEqual([true, false]);
    expect([1, 2].map(i => (listings[i].remove(), meters.read().length))).toEqual([1, 0]);
  });

  it('regain the room of handlers that were removed', () => {
    const { meters } = setUp();
    const info = { kind: 'event', pattern: 'x'.repeat(50_000) };
    for (let i = 0; i < 3; i++) meters.addHandler(info).remove();
    expect(meters.addHandler(info).meter.labels.pattern).toHaveLength(50_000);
  });

  it.each(['count', 'errors', 'open', 'backlog'])('list a sent pattern once it has a %s', field => {
    const { meters } = setUp();
    meters.requested('b')[field]++;
    expect(meters.read()).toMatchObject([{ pattern: 'b', [field]: 1 }]);
  });

  it('count the waiting events anew for each reading', () => {
    const { meters } = setUp();
    const backlogs = [2, 1, 0].map(count => meters.read(Array(count).fill({ pattern: 'a' }))[0]?.backlog);
    expect(backlogs).toEqual([2, 1, undefined]);
  });
});

describe('the table of deliveries', () => {
  it('counts for each pattern, group and service apart', () => {
    const table = new DeliveryTable();
    for (let i = 0; i < 2; i++) table.countAddressed('a', 's');
    for (const count of [2, 3]) table.countGivenUp({ pattern: 'a', group: 'g' }, 'timeout', count);
    const rows = table.read([
      { pattern: 'a', service: 's', waitedMs: 70 },
      { pattern: 'a', service: 's', waitedMs: 20 },
      { pattern: 'a', waitedMs: 5 },
      { pattern: 'a', group: 'g' },
      { pattern: 'b', group: 'g', waitedMs: 9 },
    ]);
    table.countGivenUp({ pattern: 'a', group: 'g' }, 'timeout', 1);
    const idle = { pattern: 'a', addressed: 0, givenUp: {}, waiting: 0, oldestMs: 0, retrying: 0 };
    expect(rows).toEqual([
      { ...idle, service: 's', addressed: 2, waiting: 2, oldestMs: 70 },
      { ...idle, queue: 'g', givenUp: { timeout: 5 }, retrying: 1 },
      { ...idle, waiting: 1, oldestMs: 5 },
      { ...idle, pattern: 'b', queue: 'g', waiting: 1, oldestMs: 9 },
    ]);
  });

  it.each([
    [3, 400],
    [1_011, 64],
  ])('tells patterns of %i bytes apart up to %i, then 64 services, and loses no count', (length, count) => {
    const table = new DeliveryTable();
    for (let i = 0; i < count; i++) table.countAddressed(String(i).padStart(length), 's');
    for (let i = 0; i < 70; i++) table.countAddressed('new', `s${i}`);
    table.countGivenUp({ pattern: 'new', group: 'g' }, 'timeout', 1);
    const others = table.read([]).filter(({ pattern }) => pattern === '(other)');
    expect([table.read([]).length, others.length, others[0].service]).toEqual([count + 65, 65, 's0']);
    expect(others[64]).toMatchObject({ addressed: 6, givenUp: { timeout: 1 } });
  });
});
