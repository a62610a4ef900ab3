// What docs/guarantees.md promises when something fails.
import { Logger } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { lastValueFrom, toArray } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { handler } from '../../unit/nest/applications.js';
import { outcomeOf, separate, settle, startApp } from '../delivery/applications.js';
import { numbers, sorted } from './servers.js';
import { keyed, Workers } from './workers.js';

const PLAIN = { queue: false };
const each = (ids, reason) => ids.map(id => [id, reason]);
const allDone = done => ({ done, late: [], givenUp: [] });
const byId = losses => losses.toSorted(([a], [b]) => a - b);

const forService = (lab, options?) => lab.shop.client.forService('billing', options);
const failuresOf = results => results.map(result => 'error' in result).sort((a, b) => a - b);
async function startServers(count) {
  const lab = await Workers.start(0);
  const ask = async ({ throws }, server) => {
    lab.asked = server;
    await lab.cluster.sleep(1_000);
    if (throws) throw new Error('No.');
    return 'yes';
  };
  for (const i of numbers(count))
    await lab.add(PLAIN, { controllers: [handler(MessagePattern('ask'), data => ask(data, lab.all[i]))] });
  await lab.pass(6_000);
  return lab;
}

describe.each([
  ['without keys', _id => undefined],
  ['with keys', id => id % 4],
])('%s', (_, keyOf) => {
  const emit = (lab, ids, data = {}, client?) => ids.map(id => lab.emit(keyOf(id), { id, ...data }, client));
  const confirm = (lab, data) => outcomeOf(emit(lab, [0], data, forService(lab, { confirm: true }))[0]);
  const send = (lab, record = keyed(keyOf(0), {})) => outcomeOf(lab.shop.client.send('ask', record));
  const sendAll = (lab, data = {}) =>
    lastValueFrom(lab.shop.client.sendAll('ask', keyed(keyOf(0), data)).pipe(toArray()));

  /** The ids that have succeeded after a later one of their key. */
  const lateOf = ({ done }) =>
    done.filter((id, i) => keyOf(id) !== undefined && done.slice(0, i).some(to => keyOf(to) === keyOf(id) && to > id));

  const resultOf = lab => ({ done: sorted(lab.done), late: lateOf(lab), givenUp: lab.givenUp });

  describe('a plain event', () => {
    it('whose handler throws is logged by the receiver', async () => {
      const lab = await Workers.start(1, PLAIN);
      const error = vi.spyOn(Logger.prototype, 'error');
      onTestFinished(() => error.mockRestore());
      emit(lab, [0], { failures: 1 });
      emit(lab, [4]);
      await lab.pass(1_000);
      expect([lab.runs.length, lab.done, lab.givenUp]).toEqual([2, [4], []]);
      expect(String(error.mock.calls)).toContain('The job has failed.');
    });

    it('without a receiver is dropped, and the emitter logs that', async () => {
      const logger = { log: vi.fn<() => void>(), warn: vi.fn<() => void>(), error() {} };
      const lab = await Workers.start(0, {}, { logger });
      await startApp(lab.cluster, 'gateway');
      await lab.pass(6_000);
      emit(lab, numbers(2));
      await lab.pass(1_000);
      await lab.add(PLAIN);
      await lab.pass(3_000);
      expect([lab.runs, logger.warn.mock.calls]).toEqual([[], []]);
      expect(String(logger.log.mock.calls)).toContain('No member handles the event "job"');
    });

    it.each([
      ['gets it after a short absence', 8_000, numbers(8), false],
      ['is told that it has missed it after a long absence', 45_000, [], true],
    ])('reaches no receiver that is cut off, which %s', async (_title, ms, ids, hasMissed) => {
      const lab = await Workers.start(1, PLAIN);
      separate(lab.cluster, lab.all[0]);
      emit(lab, numbers(8));
      await lab.pass(ms);
      separate(lab.cluster, lab.all[0], false);
      await lab.pass(15_000);
      expect([lab.done, lab.all[0].missed.length > 0]).toEqual([ids, hasMissed]);
    });
  });

  describe.each([
    ['a group event', lab => lab.shop.client],
    ['an event for the group of one service', forService],
  ])('%s', (_way, clientOf) => {
    it('whose handler throws is retried at another member', async () => {
      const lab = await Workers.start(3, { attempts: 2 });
      lab.all[1].isBroken = true;
      emit(lab, numbers(40), {}, clientOf(lab));
      await lab.pass(10_000);
      expect(lab.runs.length).toBeGreaterThan(40);
      expect(resultOf(lab)).toEqual(allDone(numbers(40)));
    });

    it('whose handler throws is given up without attempts, and the next one runs', async () => {
      const lab = await Workers.start(2);
      emit(lab, [0], { failures: 1 }, clientOf(lab));
      emit(lab, [4], {}, clientOf(lab));
      await lab.pass(1_000);
      expect([lab.runs.length, lab.done, lab.givenUp]).toEqual([2, [4], [[0, 'failed']]]);
    });

    it('waits while all members restart', async () => {
      const lab = await Workers.start(1);
      await lab.close(lab.all[0]);
      emit(lab, numbers(12), {}, clientOf(lab));
      await lab.pass(25_000);
      await lab.add();
      await lab.pass(3_000);
      expect(resultOf(lab)).toEqual(allDone(numbers(12)));
    });

    it('is given up after 30 s without a member', async () => {
      const lab = await Workers.start(1);
      await lab.close(lab.all[0]);
      emit(lab, numbers(12), {}, clientOf(lab));
      await lab.pass(29_500);
      expect(lab.givenUp).toEqual([]);
      await lab.pass(1_000);
      expect(byId(lab.givenUp)).toEqual(each(numbers(12), 'noMember'));
    });

    it('of a member that crashes runs at another if it has attempts', async () => {
      const lab = await Workers.start(2, { attempts: 2 });
      emit(lab, numbers(12), { ms: 1_000 }, clientOf(lab));
      await lab.pass(500);
      lab.crash(lab.runs[0].worker);
      await lab.pass(30_000);
      expect(resultOf(lab)).toEqual(allDone(numbers(12)));
    });

    it('of a member that crashes is given up without attempts, and new events go to the others', async () => {
      const lab = await Workers.start(2);
      emit(lab, [0], { ms: 1_000 }, clientOf(lab));
      await lab.pass(500);
      lab.crash(lab.runs[0].worker);
      await lab.pass(10_000);
      emit(lab, numbers(8, 1), {}, clientOf(lab));
      await lab.pass(15_000);
      expect([sorted(lab.done), lateOf(lab)]).toEqual([numbers(8, 1), []]);
      expect(lab.shop.undelivered).toMatchObject([{ data: { id: 0 }, reason: 'memberLost', mayHaveRun: true }]);
    });
  });

  describe('an event for the plain handlers of one service', () => {
    it('whose handler throws is given up at once', async () => {
      const lab = await Workers.start(1, PLAIN);
      emit(lab, [0], { failures: 1 }, forService(lab));
      await lab.pass(1_500);
      expect([lab.runs.length, lab.givenUp]).toEqual([1, [[0, 'failed']]]);
    });

    it('is given up after 30 s without a replica', async () => {
      const lab = await Workers.start(0);
      emit(lab, numbers(8), {}, forService(lab));
      await lab.pass(29_500);
      expect(lab.givenUp).toEqual([]);
      await lab.pass(1_000);
      expect(byId(lab.givenUp)).toEqual(each(numbers(8), 'noMember'));
    });

    it('is given up for a replica that is cut off, which catches up when it returns', async () => {
      const lab = await Workers.start(2, PLAIN);
      separate(lab.cluster, lab.all[0]);
      emit(lab, [0], {}, forService(lab));
      await lab.pass(22_000);
      expect([lab.done, lab.givenUp]).toEqual([[0], [[0, 'memberLost']]]);
      separate(lab.cluster, lab.all[0], false);
      await lab.pass(8_000);
      expect(lab.done).toEqual([0, 0]);
    });
  });

  describe('a confirmed emit()', () => {
    it('fails after the last attempt', async () => {
      const lab = await Workers.start(2, { attempts: 3 });
      const error = await settle(lab.cluster, confirm(lab, { failures: 3 }));
      expect(error).toMatchObject({ attempts: 3, failures: [{ reason: 'failed' }] });
    });

    it('fails after 30 s without a receiver', async () => {
      const lab = await Workers.start(0);
      const { now } = lab;
      expect(await settle(lab.cluster, confirm(lab))).toMatchObject({ mayHaveRun: false });
      expect(lab.now - now).toBeCloseTo(30_000, -3);
    });

    it.each([
      ['fails if its member crashes', 1, 'GwyhDeliveryError'],
      ['completes if another attempt succeeds after a crash', 2, 'done'],
    ])('%s', async (_title, attempts, expected) => {
      const lab = await Workers.start(2, { attempts });
      const outcome = confirm(lab, { ms: 1_000 }).then(result => result.name ?? result);
      await lab.pass(500);
      lab.crash(lab.runs[0].worker);
      expect(await settle(lab.cluster, outcome)).toBe(expected);
    });
  });

  describe('a request', () => {
    it('whose handler throws fails, and so does the result of that instance in sendAll()', async () => {
      const lab = await startServers(2);
      expect(await settle(lab.cluster, send(lab, keyed(keyOf(0), { throws: true })))).toMatchObject({
        status: 'error',
      });
      expect(failuresOf(await settle(lab.cluster, sendAll(lab, { throws: true })))).toEqual([true, true]);
    });

    it('without a receiver fails after 250 ms, and sendAll() has no results', async () => {
      const lab = await startServers(0);
      const { now } = lab;
      expect((await settle(lab.cluster, send(lab))).name).toBe('GwyhNoHandlerError');
      expect(lab.now - now).toBeCloseTo(250, -2.5);
      expect(await settle(lab.cluster, sendAll(lab))).toEqual([]);
    });

    it.each([
      ['fails after about 20 s if its receiver crashes', false],
      ['goes to a second instance after a crash if it is idempotent', true],
    ])('%s', async (_title, idempotent) => {
      const lab = await startServers(2);
      const outcome = outcomeOf(lab.shop.client.send('ask', keyed(keyOf(0), {}), { idempotent }));
      await lab.pass(500);
      lab.crash(lab.asked);
      const { now } = lab;
      expect((await settle(lab.cluster, outcome)) === 'done').toBe(idempotent);
      expect(lab.now - now).toBeLessThan(23_000);
    });

    it('to all has an error for an instance that crashes, and skips it once it is down', async () => {
      const lab = await startServers(2);
      lab.crash(lab.all[0]);
      expect(failuresOf(await settle(lab.cluster, sendAll(lab)))).toEqual([false, true]);
      expect(failuresOf(await settle(lab.cluster, sendAll(lab)))).toEqual([false]);
    });
  });

  describe('in a deploy', () => {
    it('a member finishes its running handlers, and the others get the rest', async () => {
      const lab = await Workers.start(2, { concurrency: 1 });
      emit(lab, numbers(24), { ms: 1_000 });
      await lab.pass(500);
      await lab.close(lab.runs[0].worker);
      await lab.pass(25_000);
      expect(resultOf(lab)).toEqual(allDone(numbers(24)));
      expect(lab.runs).toHaveLength(24);
    });

    it.each([
      ['an expected group gets', { workers: ['job'] }, 60_000, numbers(12)],
      ['a group that starts within a minute gets', undefined, 6_000, numbers(12)],
      ['any other group misses', undefined, 60_000, []],
    ])('of all instances, %s the events from before its first member', async (_title, expectedGroups, ms, ids) => {
      const lab = await Workers.start(0, {}, { expectedGroups });
      await startApp(lab.cluster, 'gateway');
      await lab.pass(ms);
      emit(lab, numbers(12));
      await lab.pass(10_000);
      await lab.add();
      await lab.pass(3_000);
      expect(resultOf(lab)).toEqual(allDone(ids));
    });

    it("members take over the emitter's events, so that it closes at once", async () => {
      const lab = await Workers.start(2, { concurrency: 1, attempts: 2 });
      emit(lab, numbers(12), { ms: 500, failures: 1 });
      expect(await lab.close(lab.shop)).toBeLessThan(500);
      await lab.pass(20_000);
      expect(resultOf(lab)).toEqual(allDone(numbers(12)));
    });

    it('a renamed group gets the events since its first member started', async () => {
      const lab = await Workers.start(1);
      await lab.pass(60_000);
      emit(lab, numbers(4));
      await lab.pass(1_000);
      const renamed = await lab.add({ queue: 'renamed' });
      emit(lab, numbers(8, 4));
      await lab.pass(3_000);
      expect(lab.runs.filter(({ worker }) => worker === renamed).map(({ id }) => id)).toEqual(numbers(8, 4));
    });
  });

  describe('after a crash', () => {
    it('of the emitter, members run the events that they have, and those that waited at the emitter are lost', async () => {
      const lab = await Workers.start(2, { concurrency: 1, attempts: 2, backoff: { initialMs: 10_000 } });
      emit(lab, [0], { failures: 1 });
      emit(lab, numbers(7, 1), { ms: 1_000 });
      await lab.pass(500);
      lab.crash(lab.shop);
      await lab.pass(45_000);
      expect(resultOf(lab)).toEqual(allDone(keyOf(0) === undefined ? numbers(7, 1) : [1, 2, 3]));
    });

    it('of a member that had taken events over, one instance counts and logs an upper bound', async () => {
      const lab = await Workers.start(3, { concurrency: 1, attempts: 3 });
      emit(lab, numbers(60), { ms: 1_000 });
      await lab.close(lab.shop);
      await lab.pass(3_000);
      const victim = lab.all.find(({ node }) => node.metrics().groupEventsPending > 0);
      const owned = victim.node.metrics().groupEventsPending;
      lab.crash(victim);
      await lab.pass(60_000);
      const lost = 60 - lab.done.length;
      const rows = lab.all.filter(other => other !== victim).flatMap(({ node }) => node.statistics().deliveries ?? []);
      const counted = rows.filter(({ givenUp }) => givenUp.memberLost > 0);
      expect(counted).toMatchObject([{ pattern: 'job', queue: 'workers' }]);
      const count = counted[0].givenUp.memberLost;
      expect([lost > 0, count >= lost, count <= owned + 3, lab.givenUp]).toEqual([true, true, true, []]);
      const warnings = lab.cluster.warnings.filter(line => line.includes('may have been lost'));
      expect(warnings).toEqual([expect.stringContaining(`Queue group "workers": up to ${count} events`)]);
    });
  });
});

it('a cache starts empty, and one that was cut off drops a key when it returns', async () => {
  const lab = await Workers.start(0);
  const start = () => lab.add(PLAIN, { imports: [GwyhCacheModule.forRoot({})] });
  const instances = [await start(), await start()];
  const [writer, reader] = instances.map(({ app }) => app.get(GwyhCache));
  await lab.pass(6_000);
  const read = (cache, value) =>
    settle(
      lab.cluster,
      cache.wrap('key', async () => value),
    );
  expect([await read(writer, 'old'), await read(reader, 'first')]).toEqual(['old', 'first']);
  separate(lab.cluster, instances[1]);
  await settle(lab.cluster, writer.invalidate('key'));
  await lab.pass(1_000);
  expect(await read(reader, 'new')).toBe('first');
  separate(lab.cluster, instances[1], false);
  await lab.pass(5_000);
  expect(await read(reader, 'new')).toBe('new');
});
