import { setTimeout as pause } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { hostsFileAddresses, searchNames } from '../../../../lib/runtime/network/direct-lookup.js';
import { LookupQueue } from '../../../../lib/runtime/network/lookup-queue.js';

function setUp(direct = {}) {
  const calls = [];
  const queue = new LookupQueue(
    host => new Promise((resolve, reject) => calls.push({ host, resolve, reject })),
    async host => direct[host] ?? Promise.reject(new Error('unknown')),
  );
  return { queue, calls };
}

it('runs one system lookup at a time, and waits for it when the direct lookup fails', async () => {
  const { queue, calls } = setUp();
  const [first, second] = [queue.resolve('a'), queue.resolve('b')];
  await pause(150);
  expect(calls).toHaveLength(1);
  calls[0].reject(new Error('EAI_AGAIN'));
  await expect(first).rejects.toThrow('EAI_AGAIN');
  calls[1].resolve(['10.0.0.2']);
  expect(await second).toEqual(['10.0.0.2']);
});

it('resolves a name that is queued behind an unanswered one', async () => {
  const { queue, calls } = setUp({ b: ['10.0.0.2'] });
  void queue.resolve('a');
  expect(await queue.resolve('b')).toEqual(['10.0.0.2']);
  calls[0].resolve([]);
  await pause(0);
  expect(calls).toHaveLength(1);
});

it('drops a queued lookup that was aborted', async () => {
  const { queue, calls } = setUp();
  void queue.resolve('a');
  await expect(queue.resolve('b', AbortSignal.timeout(1))).rejects.toThrow('aborted');
  calls[0].resolve([]);
  await pause(0);
  expect(calls).toHaveLength(1);
});

it('reads aliases, comments and both families from a hosts file', () => {
  const file = '# 10.0.0.9 seed\n10.0.0.1\tone Seed\n\n10.0.0.2 two # seed\nfd00::1 seed\r\n';
  expect(hostsFileAddresses(file, 'seed')).toEqual(['10.0.0.1', 'fd00::1']);
});

it.each([
  ['', 'a', ['a']],
  ['domain z\nsearch x y', 'a', ['a.x', 'a.y', 'a']],
  ['search x .', 'a.b', ['a.b', 'a.b.x']],
  ['search x\noptions edns0 ndots:5', 'a.b', ['a.b.x', 'a.b']],
  ['search x', 'a.', ['a.']],
])('with resolv.conf %j, %s is queried as %j', (file, host, names) => {
  expect(searchNames(file, host)).toEqual(names);
});
