import { beforeEach, describe, expect, it } from 'vitest';
import { GroupRoute } from '../../../../../lib/runtime/groups/owner/group-route.js';
import { KeySizes } from '../../../../../lib/runtime/groups/owner/key-sizes.js';
import { MemoryBudget } from '../../../../../lib/runtime/messaging/memory-budget.js';
import { times } from '../../node-lab.js';
import { encode, GroupLab, ONCE } from '../group-lab.js';

const MAX_BYTES = 2 ** 26;
/** A route may take this much of a queue that is half full. */
const SHARE = MAX_BYTES / 32;
const EVENT = { sequence: 1, body: { length: 10 } };

let lab, route, budget, silent, responsive;

function create(destination = {}) {
  const { parts } = lab.delivery.services;
  route = new GroupRoute(
    { routeId: 'route', group: 'g', pattern: 'a', ...destination },
    parts,
    budget,
    lab.delivery.groupReceiver,
  );
}

const fillHalf = () => budget.charge({ bytes: 0 }, MAX_BYTES / 2 + 1);
const nameOf = member => lab.nameOf(member);

beforeEach(() => {
  [lab, budget] = [new GroupLab({ maxSendQueueBytes: MAX_BYTES }), new MemoryBudget(MAX_BYTES)];
  [silent, responsive] = ['silent', 'responsive'].map(path => lab.add(ONCE, { path, host: path }));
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
    [SHARE, true, false],
    [SHARE + 1, true, true],
    [SHARE + 1, false, false],
  ])('with %i bytes besides its blocked events, in a half-full queue (%s), is short: %s', (bytes, isFull, expected) => {
    if (isFull) fillHalf();
    route.blocked.add(500);
    route.bytes = 500 + bytes;
    expect(route.isMemoryShort).toBe(expected);
  });

  it.each([
    [false, 4_999, 5_000],
    [true, 29_999, 30_000],
  ])('that is short of memory (%s) sets the pace for %i ms without progress', (isShort, last, first) => {
    if (isShort) fillHalf();
    route.bytes = 2 * SHARE;
    expect([route.setsPace(last), route.setsPace(first)]).toEqual([true, false]);
  });

  it('names the member that it waits for', () => {
    expect(route.describe()).toBe(`queue group "g" at ${nameOf(silent)}`);
    route.setsPace(0);
    responsive.setPath('silent');
    expect([route.setsPace(0), route.describe()]).toEqual([false, `queue group "g" at ${nameOf(responsive)}`]);
  });

  it('to a replica sets the pace only if that is responsive', () => {
    const routes = [silent, responsive].map(({ id }) => (create({ member: id }), route));
    expect(routes.map(each => each.setsPace(0))).toEqual([false, true]);
    expect(routes.map(each => each.describe())).toEqual([silent, responsive].map(nameOf));
  });

  it.each([
    [0, 1, false],
    [2, 1, false],
    [2, 2, true],
  ])('with %i running handlers is blocked by %i waiting emits: %s', (count, callers, expected) => {
    lab.joinGroup();
    const emitter = lab.addEmitter();
    times(count, i => emitter.send('groupEvent', i + 1, encode(i + 1)));
    for (const event of lab.held) event.begin();
    expect([route.isBlockedBy(callers), route.blocked.isBlockedBy(callers)]).toEqual([expected, expected]);
  });
});

describe('the events that wait for their key', () => {
  it('begin with a normal limit and a full time for progress', () => {
    const { blocked } = route;
    blocked.raisedLimit = 9;
    blocked.add(10);
    expect([blocked.raisedLimit, blocked.setsPace(lab.time + 4_999), blocked.setsPace(lab.time + 5_000)]).toEqual([
      0,
      true,
      false,
    ]);
    Object.assign(blocked, { raisedLimit: 9, progressAt: 0 });
    blocked.add(20);
    blocked.remove(10);
    expect(blocked).toMatchObject({ raisedLimit: 9, progressAt: 0, size: 1, bytes: 20 });
  });

  it('are shared equally among the keys, by count, or by size while memory is short', () => {
    const { blocked } = route;
    blocked.add(2 * SHARE - 2);
    expect([511, 512].map(events => blocked.isShareFull(events, 500, 2))).toEqual([false, true]);
    expect(blocked.isBehind()).toBe(false);
    fillHalf();
    expect([SHARE - 2, SHARE - 1].map(bytes => blocked.isShareFull(1, bytes, 2))).toEqual([false, true]);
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
