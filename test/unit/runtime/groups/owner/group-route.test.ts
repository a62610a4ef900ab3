import { beforeEach, describe, expect, it } from 'vitest';
import { GroupRoute } from '../../../../../lib/runtime/groups/owner/group-route.js';
import { KeySizes } from '../../../../../lib/runtime/groups/owner/key-sizes.js';
import { times } from '../../delivery/lab.js';

const MAX_BYTES = 3_200;
const EVENT = { sequence: 1, body: { length: 10 } };

let route, paths, isHalfFull, running;

const candidatesOf = () => Object.entries(paths).map(([id, path]) => ({ member: { id }, health: { path } }));

function create(destination = {}) {
  const parts = {
    router: { candidatesOf },
    reachability: { pathOf: id => paths[id] },
    labels: { nameOf: id => `pod-${id}` },
    messenger: { maxBytes: MAX_BYTES },
    settings: { requestTimeoutMs: 30_000 },
    scheduler: { now: () => 1_000 },
  };
  const budget = { admits: (_, bytes) => !isHalfFull && bytes <= MAX_BYTES / 2 };
  route = new GroupRoute({ group: 'g', pattern: 'a', ...destination }, parts, budget, { countRunning: () => running });
}

beforeEach(() => {
  [paths, isHalfFull, running] = [{ a: 'silent', b: 'responsive' }, false, 0];
  create();
});

describe('a member that has refused an event', () => {
  it('gets as many as it holds, and one more for every eight that it finishes', () => {
    times(3, () => route.sent(EVENT, 'a'));
    route.sent(EVENT, 'b');
    expect(route.fullMembers).toBeUndefined();
    route.ended(EVENT, 'a', true);
    expect([route.fullMembers, route.open]).toEqual([['a'], 3]);
    times(8, () => {
      route.ended(EVENT, 'a', false);
      route.sent(EVENT, 'a');
    });
    route.review();
    expect(route.fullMembers).toEqual([]);
    route.sent(EVENT, 'a');
    expect(route.fullMembers).toEqual(['a']);
  });

  it.each([
    ['is tried with one event while others are queued', true, [[], ['a']]],
    ['has no limit once the route is idle', false, [undefined, undefined]],
  ])('and holds none %s', (_, isQueued, expected) => {
    if (isQueued) route.queue.push({ ...EVENT });
    route.sent(EVENT, 'a');
    route.ended(EVENT, 'a', true);
    expect(route.fullMembers).toEqual(['a']);
    route.review();
    const before = route.fullMembers;
    route.sent(EVENT, 'a');
    expect([before, route.fullMembers]).toEqual(expected);
  });
});

describe('a route', () => {
  it('is behind while its last member holds 4 MiB', () => {
    const half = { body: { length: 2 ** 21 } };
    times(2, () => route.sent(half, 'a'));
    expect(route.isBehind()).toBe(false);
    route.member = 'a';
    expect(route.isBehind()).toBe(true);
    route.ended(half, 'a', false);
    expect(route.isBehind()).toBe(false);
  });

  it.each([
    [100, true, false],
    [101, true, true],
    [101, false, false],
  ])('with %i bytes besides its blocked events, in a half-full queue (%s), is short: %s', (bytes, isFull, expected) => {
    isHalfFull = isFull;
    route.blocked.add(500);
    route.bytes = 500 + bytes;
    expect(route.isMemoryShort).toBe(expected);
  });

  it.each([
    [false, 4_999, 5_000],
    [true, 29_999, 30_000],
  ])('that is short of memory (%s) sets the pace for %i ms without progress', (isShort, last, first) => {
    isHalfFull = isShort;
    route.bytes = 1_000;
    expect([route.setsPace(last), route.setsPace(first)]).toEqual([true, false]);
  });

  it('names the member that it waits for', () => {
    expect(route.describe()).toBe('queue group "g" at pod-a');
    route.setsPace(0);
    paths.b = 'silent';
    expect([route.setsPace(0), route.describe()]).toEqual([false, 'queue group "g" at pod-b']);
  });

  it.each([
    ['a', false],
    ['b', true],
  ])('to the replica %s sets the pace only if that is responsive', (member, expected) => {
    create({ member });
    expect([route.setsPace(0), route.describe()]).toEqual([expected, `pod-${member}`]);
  });

  it.each([
    [0, 1, false],
    [2, 1, false],
    [2, 2, true],
  ])('with %i running handlers is blocked by %i waiting emits: %s', (count, callers, expected) => {
    running = count;
    expect([route.isBlockedBy(callers), route.blocked.isBlockedBy(callers)]).toEqual([expected, expected]);
  });
});

describe('the events that wait for their key', () => {
  it('begin with a normal limit and a full time for progress', () => {
    const { blocked } = route;
    blocked.raisedLimit = 9;
    blocked.add(10);
    expect([blocked.raisedLimit, blocked.setsPace(5_999), blocked.setsPace(6_000)]).toEqual([0, true, false]);
    Object.assign(blocked, { raisedLimit: 9, progressAt: 0 });
    blocked.add(20);
    blocked.remove(10);
    expect(blocked).toMatchObject({ raisedLimit: 9, progressAt: 0, size: 1, bytes: 20 });
  });

  it('are shared equally among the keys, by count, or by size while memory is short', () => {
    const { blocked } = route;
    blocked.add(1_000);
    expect([511, 512].map(events => blocked.isShareFull(events, 500, 2))).toEqual([false, true]);
    expect(blocked.isBehind()).toBe(false);
    isHalfFull = true;
    expect([499, 500].map(bytes => blocked.isShareFull(1, bytes, 2))).toEqual([false, true]);
    expect(blocked.isBehind()).toBe(true);
  });

  it('are ranked by their size', () => {
    const sizes = new KeySizes();
    const [small, large] = ['small', 'large'].map(name => ({ name, blockedBytes: 0 }));
    sizes.charge(large, 1_000);
    for (const bytes of [1, 99, 1]) sizes.charge(small, bytes);
    expect([sizes.count, sizes.largest]).toEqual([2, large]);
    sizes.charge(large, -1_000);
    expect([sizes.count, sizes.largest]).toEqual([1, small]);
  });
});
