import { BadRequestException, NotFoundException } from '@nestjs/common';
import { RpcException } from '@nestjs/microservices';
import { describe, expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';
import { createAppCluster, on, outcomeOf, settle, startApp } from './applications.js';

const QUEUE = { queue: 'billing' };
const never = () => new Promise(() => undefined);
const longJob = (data, cluster) => cluster.sleep(data === 0 ? 8_000 : 20_000);
const fail = (error: unknown = new RangeError('No funds.')) => Promise.reject(error);

/** A shop, and one worker with the handlers `[extras, work, pattern?]`. */
async function start(...handlers) {
  const cluster = createAppCluster();
  const logger = new MemoryLogger();
  const runs = [];
  const controllers = handlers.map(([extras, work, pattern = 'pay']) =>
    on(pattern, extras, (data, context) => {
      runs.push({ data, at: cluster.network.now(), id: context.getEventId() });
      return work(data, cluster);
    }),
  );
  const shop = await startApp(cluster, 'shop');
  const billing = await startApp(cluster, 'billing', controllers, { logger });
  await cluster.pass(3_000);
  const confirm = (data, timeoutMs = 60_000) =>
    settle(cluster, outcomeOf(shop.client.forService('billing', { confirm: true, timeoutMs }).emit('pay', data)));
  return { cluster, shop, billing, logger, runs, confirm };
}

describe('backoff', () => {
  it.each([
    [undefined, [125, 375], [250, 750], [500, 1_500]],
    [{ initialMs: 1_000, maxMs: 2_500 }, [500, 1_500], [1_000, 2_500], [1_250, 2_500]],
    [{ initialMs: '2s' }, [1_000, 3_000], [2_000, 6_000], [4_000, 12_000]],
    [{ maxMs: 200 }, [100, 200], [100, 200], [100, 200]],
  ])('%j spreads each pause over its range', async (backoff, ...ranges) => {
    const { cluster, shop, runs } = await start([{ ...QUEUE, attempts: 4, backoff }, () => fail()]);
    for (let i = 0; i < 40; i++) shop.client.emit('pay', i);
    await cluster.pass(
      ranges.reduce((total, [, max]) => total + max, 200),
      10,
    );
    const times = Array.from({ length: 40 }, (_, i) => runs.filter(({ data }) => data === i).map(({ at }) => at));
    ranges.forEach(([min, max], n) => {
      const pauses = times.map(each => each[n + 1] - each[n]);
      expect(Math.min(...pauses)).toBeGreaterThanOrEqual(min);
      expect(Math.max(...pauses)).toBeLessThanOrEqual(max + 30);
      expect(Math.max(...pauses) - Math.min(...pauses)).toBeGreaterThan(0.7 * (max - min));
    });
  });

  it('is the longest among the handlers of a pattern', async () => {
    const handlers = [4_000, 10].map(initialMs => [{ ...QUEUE, attempts: 2, backoff: { initialMs } }, () => fail()]);
    const { runs, confirm } = await start(...handlers);
    await confirm(1);
    expect(runs[2].at - runs[0].at).toBeGreaterThanOrEqual(2_000);
  });
});

it.each([
  [{ ...QUEUE, attempts: 2, backoff: 500 }, /cannot use its "backoff".*"initialMs", "maxMs" or both/],
  [{ ...QUEUE, attempts: 2, backoff: { delay: 500 } }, /cannot use its "backoff"/],
  [{ ...QUEUE, attempts: 2, backoff: { initialMs: -1 } }, /"backoff.initialMs" cannot be -1/],
  [{ ...QUEUE, attempts: 2, backoff: { maxMs: NaN } }, /"backoff.maxMs" cannot be NaN/],
  [{ ...QUEUE, attempts: 2, backoff: { initialMs: 9, maxMs: 8 } }, /at least "initialMs", 9/],
  [{ ...QUEUE, attempts: 2, retryIf: false }, /cannot use its "retryIf".*use a function/],
])('the extras %j fail the start', async (extras, error) => {
  await expect(start([extras, () => fail()])).rejects.toThrow(error);
});

it('retryIf without attempts draws a warning, and the handler runs once', async () => {
  const { logger, confirm } = await start([{ ...QUEUE, retryIf: () => true }, () => fail()]);
  expect(logger.of('warn')).toEqual([expect.stringMatching(/"retryIf" has no effect without "attempts"/)]);
  expect(await confirm(1)).toMatchObject({ attempts: 1 });
});

describe('retryIf', () => {
  it.each([
    ['refuses', () => false, 1],
    ['refuses later', async () => false, 1],
    ['agrees', error => error instanceof RangeError, 3],
    ['throws', error => error.response.status > 499, 3],
    ['rejects', () => fail(), 3],
  ])('that %s decides on the attempts', async (_, retryIf, attempts) => {
    const { confirm, runs } = await start([{ ...QUEUE, attempts: 3, retryIf }, () => fail()]);
    expect(await confirm(1)).toMatchObject({ attempts, failures: [{ reason: 'failed' }] });
    expect(runs).toHaveLength(attempts);
  });

  it('sees only the error of its own handler, and cannot end the attempts of another', async () => {
    const seen = [[], []];
    const handlers = [new TypeError('invalid'), new RangeError('later')].map((error, i) => [
      { ...QUEUE, attempts: 3, retryIf: thrown => seen[i].push(thrown.message) && i === 1 },
      data => (data === 'both' || i === 0 ? fail(error) : undefined),
    ]);
    const { confirm } = await start(...handlers);
    expect(await confirm('both')).toMatchObject({ attempts: 3, error: { message: 'later' } });
    expect(seen).toEqual([Array(3).fill('invalid'), Array(3).fill('later')]);
    expect(await confirm('first')).toMatchObject({ attempts: 1, error: { message: 'invalid' } });
  });
});

describe('an event that is given up', () => {
  class CardError extends Error {}
  const unreadable = Object.defineProperty(new Error(), 'name', { get: () => JSON.parse('') });

  it.each([
    [new RangeError('No funds.'), 'RangeError', 'No funds.'],
    [new CardError('Expired.\n\u001b[2J'), 'CardError', 'Expired.\n\u001b[2J'],
    [new BadRequestException(['a is short', 'b is long']), 'BadRequestException', 'a is short; b is long'],
    [new NotFoundException(), 'NotFoundException', 'Not Found'],
    [{ code: 7, query: 'INSERT' }, 'Error', "An object with the properties [ 'code', 'query' ]"],
    [{ message: { token: 'secret' } }, 'Error', "An object with the properties [ 'message' ]"],
    [new RpcException({ code: 7 }), 'RpcException', '{ code: 7 }'],
    [new Error('x'.repeat(100_000)), 'Error', 'x'.repeat(1_024)],
    ['a string', 'Error', 'a string'],
    [null, 'Error', 'null'],
    [unreadable, 'Error', 'The error cannot be read.'],
  ])('has one id, its attempts and its error for caller, dead letter and log (%#)', async (thrown, name, message) => {
    const { cluster, shop, logger, runs, confirm } = await start([{ ...QUEUE, attempts: 2 }, () => fail(thrown)]);
    const error = await confirm(1);
    await cluster.pass(25);
    const details = { eventId: runs[0].id, attempts: 2, error: { name, message } };
    expect([error, ...shop.undelivered]).toMatchObject([details, details]);
    const lines = logger.of('error').filter(line => line.includes(details.eventId));
    expect(lines).toEqual([1, 2].map(n => expect.stringContaining(`"billing", in attempt ${n} of 2: "${name}: `)));
    expect(error.message).toMatch(new RegExp(`after 2 attempts.*"${name}: .*${details.eventId}`));
    for (const text of [error.message, ...lines]) expect(text).toMatch(/^\P{Cc}{1,700}$/u);
  });

  it("has the same id in the emitter's warning if it never ran", async () => {
    const { cluster, shop } = await start([QUEUE, () => undefined]);
    shop.client.forService('ledger', { timeoutMs: 1_000 }).emit('pay', 1);
    await cluster.pass(5_000);
    expect(cluster.complaints).toContainEqual(expect.stringContaining(`has the id ${shop.undelivered[0].eventId}.`));
  });

  it('has them also from a handler outside groups', async () => {
    const { logger, runs, confirm } = await start([{}, () => fail()]);
    expect(await confirm(1)).toMatchObject({ eventId: runs[0].id, attempts: 1, error: { name: 'RangeError' } });
    expect(logger.of('error')).toEqual([expect.stringContaining(`${runs[0].id} failed: "RangeError: No funds."`)]);
  });

  it('blames slow handlers for a timeout only if no attempt has failed', async () => {
    const { confirm } = await start([{ ...QUEUE, attempts: 50 }, data => (data === 'slow' ? never() : fail())]);
    const [slow, failing] = [await confirm('slow', 2_000), await confirm('failing', 2_000)];
    expect(slow).toMatchObject({ error: undefined, message: expect.stringContaining('not finished in time') });
    expect(failing.failures).toMatchObject([{ reason: 'timeout' }]);
    expect(failing.message).toMatch(/"timeoutMs" ended after \d attempts without success.*RangeError: No funds/);
    expect(failing.message).not.toContain('not finished');
  });
});

describe('a group', () => {
  it('that is stuck says so once a minute', async () => {
    const { cluster, shop, logger } = await start([{ ...QUEUE, concurrency: 2 }, never]);
    for (let i = 0; i < 7; i++) shop.client.emit('pay', i);
    await cluster.pass(9_000, 250);
    expect(logger.of('warn')).toEqual([]);
    await cluster.pass(70_000, 250);
    const stuck = /"pay" in queue group "billing" are stuck: 2 of 2 have run for over 10 s, and 5 events wait/;
    expect(logger.of('warn')).toEqual([expect.stringMatching(stuck), expect.stringMatching(stuck)]);
  });

  it('says so too if the events wait at their emitter, behind one of their key', async () => {
    const { cluster, shop, logger } = await start([QUEUE, never]);
    for (let i = 0; i < 7; i++) shop.client.emit('pay', new GwyhRecordBuilder(i).setKey('card').build());
    await cluster.pass(59_000, 250);
    expect(logger.of('warn')).toEqual([]);
    await cluster.pass(3_000, 250);
    expect(logger.of('warn')).toEqual([expect.stringContaining('are stuck: 1 of 1 have run for over 60 s')]);
    expect(shop.node.statistics().deliveries).toMatchObject([
      { waiting: 0, waitingForKey: 6, oldestMs: expect.closeTo(62_000) },
    ]);
  });

  it('whose handlers always take long is not stuck', async () => {
    const { cluster, shop, billing, logger } = await start([{ ...QUEUE, concurrency: 1 }, longJob]);
    for (let i = 0; i < 5; i++) shop.client.emit('pay', i);
    await cluster.pass(45_000, 250);
    expect(logger.of('warn')).toEqual([]);
    expect(billing.node.statistics().patterns).toEqual([expect.not.objectContaining({ stuck: 1 })]);
  });

  it('counts a single hung handler among many quick ones', async () => {
    const { cluster, shop, billing } = await start([QUEUE, data => (data === 333 ? never() : undefined)]);
    for (let i = 0; i < 500; i++) shop.client.emit('pay', i);
    await cluster.pass(11_000, 250);
    expect(billing.node.statistics().patterns).toMatchObject([{ count: 500, open: 1, stuck: 1 }]);
  });
});

it('the statistics follow each pattern and group until its events are given up', async () => {
  const { cluster, shop } = await start(
    [{ queue: 'failing', attempts: 2, backoff: { initialMs: 10_000 } }, () => fail(), 'pay.*'],
    [{ queue: 'hung', concurrency: 1 }, never, 'pay.card'],
  );
  for (const pattern of ['pay.card', 'pay.card', 'pay.card', 'pay.cash', 'pya']) shop.client.emit(pattern, {});
  shop.client.forService('ledger', { timeoutMs: 5_000 }).emit('pay.cash', {});
  const read = () => shop.node.statistics().deliveries.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)));
  await cluster.pass(2_000);
  expect(read()).toMatchObject([
    { pattern: 'pay.*', queue: 'failing', retrying: 1 },
    { pattern: 'pay.*', service: 'ledger', addressed: 1, waiting: 1, oldestMs: expect.closeTo(2_000) },
    { pattern: 'pay.card', queue: 'failing', waiting: 0, oldestMs: 0, retrying: 3 },
    { pattern: 'pay.card', queue: 'hung', waiting: 2, oldestMs: expect.closeTo(2_000), retrying: 0 },
  ]);
  await cluster.pass(15_000, 250);
  expect(read().map(({ waiting, retrying, givenUp }) => [waiting, retrying, givenUp])).toEqual([
    [0, 0, { failed: 1 }],
    [0, 0, { noMember: 1 }],
    [0, 0, { failed: 3 }],
    [2, 0, {}],
  ]);
  expect(shop.node.statistics().patterns).toMatchObject([
    { pattern: 'pay.card', count: 3, broadcasts: 3, errors: 3, backlog: 2 },
    { pattern: 'pay.*', count: 2, broadcasts: 1, errors: 2, backlog: 0 },
    { pattern: 'pya', count: 1, unhandled: 1, errors: 0 },
  ]);
});

it('patterns with ids are summed under the pattern of their handler', async () => {
  const { cluster, shop } = await start([{ ...QUEUE, concurrency: 1 }, never, 'pay.*']);
  for (let i = 0; i <= 600; i++) shop.client.emit(`pay.${i}`, {});
  await cluster.pass(1_000);
  expect(shop.node.statistics().deliveries).toMatchObject([{ pattern: 'pay.*', queue: 'billing', waiting: 600 }]);
});

function nameOf({ pattern, queue, service }) {
  return `${pattern} ${queue ?? service}`;
}
