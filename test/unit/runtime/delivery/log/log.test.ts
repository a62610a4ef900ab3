import { beforeEach, describe, expect, it } from 'vitest';
import { Backlog } from '../../../../../lib/runtime/delivery/direct/backlog.js';
import { Ledger } from '../../../../../lib/runtime/delivery/gossip/ledger.js';
import { splitBatch } from '../../../../../lib/runtime/delivery/log/batch.js';
import { Batcher } from '../../../../../lib/runtime/delivery/log/batcher.js';
import { countIn } from '../../../../../lib/runtime/delivery/log/discarded-events.js';
import { EventLog } from '../../../../../lib/runtime/delivery/log/event-log.js';
import { GossipOrder } from '../../../../../lib/runtime/delivery/log/gossip-order.js';
import { PagePool } from '../../../../../lib/runtime/delivery/log/page-pool.js';
import { Positions, Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import { Clock, times } from '../../node-lab.js';

const [A, B] = ['a', 'b'].map(pattern => new Topic('', pattern));
let clock, log, batcher, audience, sent, undelivered;
beforeEach(() => {
  [clock, sent, undelivered] = [new Clock(), [], []];
  log = new EventLog({ maxBytes: 10_000, maxAgeMs: 1_600 }, clock.scheduler, count => undelivered.push(count));
  batcher = new Batcher(log, clock.scheduler, batch => sent.push(batch));
  audience = { lane: log.laneOf('') };
});

const logged = () => log.filter(() => true);
const add = (sequence, { to = audience, topic = A, bytes = 1, pattern } = {}) =>
  batcher.add({ audience: to, topic, groupPattern: pattern }, Buffer.alloc(bytes, sequence), sequence);

function seal(...event) {
  add(...event);
  batcher.seal();
  return logged().at(-1);
}

const discardedPatterns = () => [...log.discarded.tallies([])].flatMap(([patterns]) => patterns);
const countDiscarded = (since, until) => countIn([...log.discarded.tallies([])][0][1], since, until);

describe('a batch', () => {
  it.each([
    ['a gap', () => seal(4)],
    ['another audience', () => seal(3, { to: { ...audience } })],
    ['an event for groups', () => seal(3, { pattern: 'a' })],
    ['a large event', () => add(3, { bytes: 1_025 })],
  ])('ends before %s', (_, next) => {
    add(1);
    add(2, { topic: B });
    next();
    expect(sent.map(({ count }) => count)).toEqual([2, 1]);
  });

  it('has one pattern for groups, if that is not the pattern of its topics', () => {
    add(1, { pattern: 'x' });
    seal(2, { pattern: 'y' });
    expect(sent.map(({ groupPattern }) => groupPattern)).toEqual(['x', 'y']);
  });

  it('splits into its events', () => {
    add(1, { pattern: 'a' });
    const events = splitBatch(seal(2, { topic: B, pattern: 'b' }));
    expect(events.map(each => [each.topic, each.last, each.groupSequence, each.payloads[4]])).toEqual([
      [A, 1, 1, 1],
      [B, 2, 2, 2],
    ]);
  });

  it('of gossiped events is only logged', () => {
    add(0);
    expect(splitBatch(seal(0))).toMatchObject(times(2, () => ({ last: 0, groupSequence: 0 })));
    clock.pass(2_000);
    expect([sent, audience.lane.expired.all, discardedPatterns()]).toEqual([[], [], []]);
  });

  it('occupies a page only if it fills half of it', () => {
    expect(seal(1).page).toBeUndefined();
    add(2, { bytes: 1_000 });
    expect(seal(3, { bytes: 1_000 }).page).toBeDefined();
    expect(seal(4, { bytes: 1_100 }).page.length).toBe(1_280);
  });
});

describe('the log', () => {
  it('remembers how far expired events went', () => {
    add(1, { pattern: 'a' });
    seal(2, { topic: B, pattern: 'b' });
    clock.pass(800);
    seal(3);
    clock.pass(800);
    expect(logged()).toMatchObject([{ last: 3 }]);
    expect(audience.lane.expired.all).toMatchObject([{ sequence: 1 }, { sequence: 2 }]);
    expect(discardedPatterns()).toEqual(['a', 'b']);
    clock.pass(800);
    expect([logged(), clock.isIdle]).toEqual([[], true]);
  });

  it.each([
    ['confirmed', true, backlog => backlog.confirm(1, 'confirmed')],
    ['still held', false, () => undefined],
    ['dropped', false, backlog => backlog.removeWhile(() => true, 'dropped')],
    ['retransmitted', false, backlog => [backlog.rewind(), backlog.confirm(1, 'confirmed')]],
  ])('reuses the memory of an evicted batch that is %s: %s', (_, isReused, act) => {
    const [backlog, first] = [new Backlog(log), seal(1, { bytes: 6_000 })];
    backlog.push(first);
    backlog.advance();
    act(backlog);
    times(2, i => seal(2 + i, { bytes: 6_000 }));
    expect(first.payloads[4]).toBe(isReused ? 3 : 1);
  });

  it.each([
    ['dropped', 'dropped', 1, [1]],
    ['dropped', 'confirmed', 1, []],
    ['confirmed', 'dropped', 0, []],
    ['unwanted', 'unwanted', 1, []],
  ])('counts an event once that is %s and %s', (first, second, unconfirmed, lost) => {
    const [backlogs, batch] = [times(2, () => new Backlog(log)), seal(1)];
    for (const backlog of backlogs) backlog.push(batch);
    expect(log.waiting).toBe(1);
    backlogs[0].removeWhile(() => true, first);
    expect([log.waiting, log.unconfirmed]).toEqual([1, unconfirmed]);
    backlogs[1].removeWhile(() => true, second);
    expect([log.waiting, log.unconfirmed, undelivered]).toEqual([0, 0, lost]);
    backlogs[0].push(batch);
    expect([log.waiting, log.unconfirmed, backlogs[0].eventsInFlight]).toEqual([1, 0, 0]);
  });

  it('gives each lane its own order', () => {
    expect(new Set(['', 'x', 'y', 'x'].map(name => log.laneOf(name).unicastLane)).size).toBe(3);
  });
});

it('a backlog takes earlier batches in order, once each', () => {
  const [backlog, batches] = [new Backlog(log), times(3, i => seal(i + 1))];
  backlog.push(batches[1]);
  backlog.advance();
  expect([1, 2, 3].map(each => backlog.has(each))).toEqual([false, true, false]);
  backlog.merge(batches);
  expect([backlog.events, log.waiting]).toEqual([3, 3]);
  for (const batch of batches) {
    expect(backlog.next).toBe(batch);
    backlog.advance();
  }
  times(2, () => backlog.markArrived(2));
  backlog.rewind(2);
  backlog.advance();
  expect([log.unconfirmed, log.waiting, backlog.eventsInFlight]).toEqual([1, 0, 3]);
});

it('the pool keeps about 2 MiB of free pages', () => {
  const pool = new PagePool();
  const pages = times(4, () => pool.take(2 ** 20));
  const take = () => pages.indexOf(pool.take(2 ** 20));
  for (let round = 0; round < 3; round++) {
    times(2, i => pool.give(pages[i]));
    expect(times(3, take)).toEqual([1, 0, -1]);
  }
  for (const page of pages) pool.give(page);
  expect(times(2, take)).toEqual([3, -1]);
});

const run = (sequence, queued = 0) => ({ sequence, queued });

describe('the last gossiped event', () => {
  it('depends on zone and interest', () => {
    const order = new GossipOrder()
      .append(run(1), undefined, new Set())
      .append(run(2), ['us'], new Set())
      .append(run(3), ['eu'], new Set([A]));
    expect([order.last(), order.last('us'), order.last('eu', A), order.last('eu', B)]).toEqual([3, 2, 1, 3]);
    expect(order.append(run(4, 1), undefined, new Set()).last()).toBe(Infinity);
  });

  it.each([
    [8, 0],
    [20, 13],
  ])('for a bystander of %i audiences is %i', (size, last) => {
    const audiences = times(size, () => new Set([A]));
    let order = new GossipOrder().append(run(0), ['us'], new Set());
    for (let i = 0; i < 20; i++) order = order.append(run(i + 1), undefined, audiences[i % size]);
    expect(order.last('eu', A)).toBe(last);
  });
});

describe('positions', () => {
  it('tell similar topics apart, and never go back', () => {
    const positions = new Positions();
    for (const sequence of [2, 1])
      for (const topic of [A, new Topic('', 'a', ['eu']), new Topic(''), new Topic('', new Topic('').wireForm)])
        positions.record(topic, sequence, 0);
    expect(positions.all.map(({ sequence }) => sequence)).toEqual([2, 2, 2, 2]);
  });

  it.each([
    [1_024, undefined],
    [1_025, 1],
    [20_000, 18_976],
  ])('of %i topics keep the latest 1,024, and merge the others up to %s', (count, merged) => {
    for (const positions of [new Positions(), new Positions(8)]) {
      times(count, i => positions.record(new Topic('', `a.${i + 1}`), i + 1, i + 1));
      expect(positions.isMerged).toBe(merged !== undefined);
      const latest = times(1_024, i => count - 1_023 + i).map(sequence => [`a.${sequence}`, sequence, sequence]);
      expect(positions.all.map(({ topic, sequence, at }) => [topic.pattern, sequence, at])).toEqual(
        merged ? [[undefined, merged, merged], ...latest] : latest,
      );
    }
  });

  it.each([
    [undefined, 1_300],
    [8, 8_300],
  ])('with a growth of %s stay below %i entries although nothing reads them', (growth, limit) => {
    const positions = new Positions(growth);
    const sizes = times(30_000, i => {
      positions.record(new Topic('', `a.${i}`), i + 1, 0);
      return positions.entries.length;
    });
    expect(Math.max(...sizes)).toBeLessThan(limit);
  });

  it('cover the last event of every topic, whenever they are read', () => {
    const random = new SeededRandom(1);
    const [positions, last] = [new Positions(8), new Map()];
    const [HOT, RAW] = [new Topic('', 'hot'), new Topic('')];
    for (let sequence = 1; sequence <= 60_000; sequence++) {
      const draw = random.unit();
      const topic = draw < 0.1 ? HOT : draw < 0.1002 ? RAW : new Topic('', `a.${Math.floor(3_000 * random.unit())}`);
      positions.record(topic, sequence, sequence);
      last.set(topic.pattern, sequence);
      if (random.unit() > 0.0003) continue;
      const table = new Map(positions.all.map(each => [each.topic.pattern, each.sequence]));
      const uncovered = [...last].filter(([pattern, at]) => !((table.get(pattern) ?? table.get(undefined)) >= at));
      expect([uncovered, table.get('hot'), table.size <= 1_025]).toEqual([[], last.get('hot'), true]);
    }
    expect(positions.isMerged).toBe(true);
  });
});

it('a ledger gives the totals at a sequence, and forgets only evicted events', () => {
  const ledger = new Ledger();
  times(600, i => ledger.add(2 * i + 2, 10, 100));
  expect([0, 3, 4, 1_200].map(each => ledger.totalsAt(each).bytes)).toEqual([0, 10, 20, 6_000]);
  ledger.add(1_202, 10, 1_000);
  expect([0, 1_000].map(each => ledger.totalsAt(each).events)).toEqual([300, 500]);
});

describe('discarded events', () => {
  it('are counted by prefix beyond 1,024 patterns with ids', () => {
    times(1_030, i => log.discarded.add(`a.${i}`, 0));
    const tallies = [...log.discarded.tallies(['a.*', '*.b', 'a.5', 'a.1029', 'a.b', 'b.*'])];
    expect(tallies.slice(1_023)).toMatchObject([
      [['a.1023'], [{ count: 1 }]],
      [['a.*', '*.b', 'a.1029'], [{ count: 6 }]],
    ]);
  });

  it('count as evenly spread within 250 ms', () => {
    for (const at of [0, 1, 2, 200, 1_000]) log.discarded.add('a', at);
    expect(
      [
        [0, 100],
        [100, 300],
        [300, 900],
        [900, 1_001],
      ].map(range => countDiscarded(...range)),
    ).toEqual([2, 2, 0, 1]);
  });

  it('lose precision beyond 32 periods', () => {
    times(100, i => log.discarded.add('a', 1_000 * i));
    expect([countDiscarded(100, 900), countDiscarded(0, Infinity)]).toEqual([1, 100]);
  });
});
