import { hash } from 'node:crypto';
import { Reflector } from '@nestjs/core';
import { ExecutionContextHost } from '@nestjs/core/helpers/execution-context-host.js';
import { ThrottlerException, ThrottlerGuard, ThrottlerStorageService } from '@nestjs/throttler';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Count } from '../../../lib/adapters/throttler/count.js';
import { GwyhThrottlerStorage } from '../../../lib/adapters/throttler/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { callers, each, ThrottledReplicas } from '../../support/nodes/throttled-replicas.js';

const ALL = [0, 1, 2];

afterEach(() => vi.restoreAllMocks());

/** The throttler's own storage, on the replicas' clock. */
function createOwnStorage({ network }: ThrottledReplicas) {
  vi.spyOn(Date, 'now').mockImplementation(() => Math.floor(network.now()));
  const storage = new ThrottlerStorageService();
  onTestFinished(() => storage.onApplicationShutdown());
  return storage;
}

/** Passes a request through the throttler's guard. Returns the status and the headers. */
async function request(storage, throttlers, ip = '10.1.1.1') {
  const headers = {};
  const response = { header: (name, value) => (headers[name] = value) };
  const context = new ExecutionContextHost([{ ip, headers: {} }, response], class Shop {}, function list() {});
  try {
    await new ThrottlerGuard(throttlers, storage, new Reflector()).canActivate(context);
    return { status: 200, ...headers };
  } catch (error) {
    if (!(error instanceof ThrottlerException)) throw error;
    return { status: 429, ...headers };
  }
}

const passed = (limit, remaining, reset, suffix = '') => ({
  status: 200,
  [`X-RateLimit-Limit${suffix}`]: limit,
  [`X-RateLimit-Remaining${suffix}`]: remaining,
  [`X-RateLimit-Reset${suffix}`]: reset,
});
const refused = (seconds, suffix = '') => ({ status: 429, [`Retry-After${suffix}`]: seconds });

describe.each(["the throttler's own storage", 'three replicas'])('%s', kind => {
  /** Sends a request at each of these seconds, to the replicas in turn. */
  async function requestAt(seconds, throttlers) {
    const replicas = await ThrottledReplicas.start(3);
    const { network } = replicas;
    const storages = kind === 'three replicas' ? replicas.storages : [createOwnStorage(replicas)];
    const start = network.now();
    const responses = [];
    for (const [i, second] of seconds.entries()) {
      await network.run(start + second * 1_000 - network.now());
      responses.push(await replicas.outcome(request(storages[i % storages.length], throttlers)));
    }
    return responses;
  }

  it('expires each hit separately, and counts no refused request without a block', async () => {
    expect(await requestAt([0, 6.5, 7.2, 10.1, 11.2, 16.6], [{ ttl: 10_000, limit: 2, blockDuration: 0 }])).toEqual([
      passed(2, 1, 10),
      passed(2, 0, 4),
      refused(3),
      passed(2, 0, 10),
      refused(6),
      passed(2, 0, 4),
    ]);
  });

  it.each([3, 30])('blocks for %d s, and then counts from zero', async seconds => {
    const times = [0, 0.1, 0.2, 1.5, seconds + 0.1, seconds + 0.3, seconds + 0.4];
    const responses = await requestAt(times, [{ ttl: 10_000, limit: 2, blockDuration: seconds * 1_000 }]);
    expect(responses.slice(2, 5)).toEqual([refused(seconds), refused(seconds - 1), refused(1)]);
    expect(responses.slice(5).map(response => response['X-RateLimit-Remaining'])).toEqual([1, 0]);
  });

  it('counts each named throttler apart', async () => {
    const throttlers = [
      { name: 'short', ttl: 1_000, limit: 1 },
      { name: 'long', ttl: 60_000, limit: 2 },
    ];
    expect(await requestAt([0, 0.5, 2.1, 4.2], throttlers)).toEqual([
      { ...passed(1, 0, 1, '-short'), ...passed(2, 1, 60, '-long') },
      refused(1, '-short'),
      { ...passed(1, 0, 1, '-short'), ...passed(2, 0, 58, '-long') },
      { ...passed(1, 0, 1, '-short'), ...refused(60, '-long') },
    ]);
  });

  it('keeps a block of Infinity', async () => {
    const responses = await requestAt([0, 0.1, 0.2, 20], [{ ttl: 1_000, limit: 1, blockDuration: Infinity }]);
    expect(responses.map(({ status }) => status)).toEqual([200, 429, 429, 429]);
  });
});

it("answers any sequence of requests as the throttler's own storage does", async () => {
  const replicas = await ThrottledReplicas.start(1);
  const own = createOwnStorage(replicas);
  const throttler = fc.record({
    ttl: fc.constantFrom(500, 1_000, 3_500),
    limit: fc.nat(4),
    blockDuration: fc.constantFrom(undefined, 0, 250, 5_000),
  });
  let caller = 0;
  const property = fc.property(throttler, throttler, fc.array(fc.nat(6), { size: 'medium' }), async (a, b, gaps) => {
    const throttlers = [a, { ...b, name: 'b' }];
    const ip = `caller ${caller++}`;
    for (const gap of gaps) {
      replicas.network.advance(gap ** 2 * 50);
      expect(await request(replicas.storages[0], throttlers, ip)).toEqual(await request(own, throttlers, ip));
    }
  });
  await fc.assert(property, { numRuns: 50 });
});

it.each([600_000, 0])('admits the limit of a burst and no more, with a block of %d ms', async blockDuration => {
  const replicas = await ThrottledReplicas.start(3);
  expect(await replicas.burst(30, ALL, callers('caller'), { blockDuration })).toEqual(each(10));
  expect(replicas.complaints).toEqual([]);
});

it('refuses a blocked caller without asking again', async () => {
  const replicas = await ThrottledReplicas.start(4);
  expect(await replicas.admitted(20, [0, 1, 2, 3])).toBe(10);
  const before = replicas.network.now();
  expect(await replicas.burst(40, [0, 1, 2, 3], ['ann'])).toEqual([0]);
  expect(replicas.network.now()).toBe(before);
});

it('lifts the block of one caller on all replicas, by the key that the guard generates', async () => {
  const replicas = await ThrottledReplicas.start(4);
  const throttlers = [{ name: 'login', ttl: 60_000, limit: 4 }];
  async function statuses(ip) {
    const responses = [];
    for (const storage of replicas.storages) responses.push(await replicas.outcome(request(storage, throttlers, ip)));
    return responses.map(({ status }) => status);
  }
  for (const ip of ['10.1.1.1', '10.1.1.1', '10.2.2.2', '10.2.2.2']) await statuses(ip);
  await replicas.outcome(replicas.storages[1].reset(hash('sha256', 'Shop-list-login-10.1.1.1'), 'login'));
  await replicas.pass(1_000);
  expect(await statuses('10.1.1.1')).toEqual(each(200, 4));
  expect(await statuses('10.1.1.1')).toEqual(each(429, 4));
  expect(await statuses('10.2.2.2')).toEqual(each(429, 4));
});

it('counts, and lifts a block, on a node that has not started or has closed', async () => {
  const node = new GwyhNode({ network: new VirtualNetwork() });
  const storage = new GwyhThrottlerStorage(node);
  const isBlocked = async () => (await storage.increment('ann', 1_000, 1, 1_000, 'default')).isBlocked;
  expect([await isBlocked(), await isBlocked()]).toEqual([false, true]);
  await node.close();
  await storage.reset('ann');
  expect([await isBlocked(), await isBlocked()]).toEqual([false, true]);
});

it('does not hang a test that runs its network only between requests', async () => {
  const network = new VirtualNetwork();
  const nodes = [0, 1, 2, 3].map(() => new GwyhNode({ network, logger: { log() {}, warn() {}, error() {} } }));
  const storages = nodes.map(node => new GwyhThrottlerStorage(node));
  for (const node of nodes) await network.until(node.start());
  await network.run(5_000);
  const totals = [];
  for (const storage of [...storages, ...storages]) {
    totals.push((await storage.increment('ann', 60_000, 10, 60_000, 'default')).totalHits);
    await network.run(5);
  }
  expect(totals).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
  await storages[0].reset('ann');
});

it('does not hang a test that stops its network at any moment of a join', async () => {
  const replicas = await ThrottledReplicas.start(1);
  await replicas.launch();
  await replicas.network.runUntil(() => replicas.nodes[1].isReady, 10_000);
  for (let step = 0; step < 20; step++) {
    await replicas.network.run(1);
    const records = await Promise.all(callers(`step ${step}`, 4).map(caller => replicas.hit(1, caller)));
    expect(records.map(({ totalHits }) => totalHits)).toEqual(each(1, 4));
  }
}, 20_000);

it('shares long keys and large bursts in the smallest messages', async () => {
  const replicas = await ThrottledReplicas.start(0);
  for (const _ of ALL) await replicas.launch({ maxMessageBytes: 1_024 });
  await replicas.pass(3_000);
  expect(await replicas.burst(60, ALL, callers('x'.repeat(2_000)), { limit: 50 })).toEqual(each(50));
});

it('counts each service apart, and the storages of one node together', async () => {
  const replicas = await ThrottledReplicas.start(1);
  const other = await replicas.launch({ service: 'billing' });
  await replicas.pass(3_000);
  const second = replicas.storages.push(new GwyhThrottlerStorage(replicas.nodes[0])) - 1;
  expect(await replicas.admitted(12, [0, second])).toBe(10);
  expect(await replicas.admitted(12, [other])).toBe(10);
});

it('forgets blocked callers last, and warns that it is full', async () => {
  const replicas = await ThrottledReplicas.start(1, { maxBytes: '64KiB' });
  const withoutBlock = { blockDuration: 0 };
  await replicas.admitted(11, [0], 'blocked');
  await replicas.admitted(10, [0], 'at the limit', withoutBlock);
  await replicas.admitted(9, [0], 'below');
  for (let i = 0; i < 1_000; i++) await replicas.hit(0, `caller ${i}`);
  await replicas.pass(1_000);

  expect(await replicas.admitted(2, [0], 'blocked')).toBe(0);
  expect(await replicas.admitted(2, [0], 'at the limit', withoutBlock)).toBe(0);
  expect(await replicas.hit(0, 'below')).toMatchObject({ totalHits: 1 });
  expect(replicas.warnings).toEqual([expect.stringContaining('GWYH_THROTTLER_FULL')]);
});

it('makes room by dropping expired counts, without a warning', async () => {
  const replicas = await ThrottledReplicas.start(1, { maxBytes: '64KiB' });
  await replicas.admitted(1, [0]);
  for (let i = 0; i < 1_000; i++) await replicas.admitted(1, [0], `caller ${i}`, { ttl: 1_000 });
  expect(await replicas.hit(0)).toMatchObject({ totalHits: 2 });
  expect(replicas.warnings).toEqual([]);
});

it('names invalid arguments', async () => {
  await expect(new GwyhThrottlerStorage(new GwyhNode()).reset()).rejects.toThrow('"generateKey"');
  expect(() => new GwyhThrottlerStorage()).toThrow('pass a GwyhNode');
  expect(() => new GwyhThrottlerStorage(new GwyhNode(), { maxBytes: 'lots' })).toThrow('"maxBytes" cannot be');
});

it('a copy does not confirm a hit that it has heard of after the limit was reached', () => {
  const copy = new Count('ann');
  copy.decide([0, 1, 60_000, 1, 0], 0, 0);
  copy.merge(['ann', 1, 60_000, 0, [[60_000, 2]]], 0, 0);
  const [confirmation] = copy.decide([0, 2, 60_000, 1, 0], 0, 0);
  expect(confirmation).toMatchObject({ totalHits: 2, isBlocked: true });
});
