import { beforeEach, describe, expect, it } from 'vitest';
import { LostMembers } from '../../../../lib/runtime/members/lost-members.js';

const SEED = { host: 'shop.test', port: 6969 };

/** From `host` or `host:port`. */
function endpointOf(text) {
  const [address, port = 6969] = text.split(':');
  return { address, port: Number(port) };
}

let lost, members, seconds, lookups;

function change(type, id, fields = {}) {
  const member = { id, zone: 'a', service: 'shop', endpoint: endpointOf(id), ...members.get(id), ...fields };
  members.set(id, { ...member, state: type });
  lost.memberChanged({ type, member }, 1_000 * seconds);
}

const live = () => [...members.values()].filter(({ state }) => state === 'up' || state === 'suspect');
const list = (...hosts) => lost.seedListed(SEED, hosts.map(endpointOf), 1_000 * seconds);

/** Lets these seconds pass, and returns the members that keep the node partitioned. */
function pass(duration) {
  seconds += duration;
  lost.review(1_000 * seconds);
  return lost.awaited;
}

/** Gives the same answer several times, and returns the members that keep the node partitioned. */
function repeat(times, hosts, interval = 10) {
  for (let i = 0; i < times; i++) {
    pass(interval);
    list(...hosts);
  }
  return pass(0);
}

beforeEach(() => {
  members = new Map();
  seconds = 0;
  lookups = 0;
  lost = new LostMembers({
    self: { id: 'self', zone: 'a', startedAt: 0 },
    seeds: [SEED],
    isOwnAddress: ({ address }) => address === 'self',
    uptimeOf: () => 0,
    instances: live,
    instancesAt: (address, port) =>
      live().filter(({ endpoint }) => endpoint.address === address && endpoint.port === port),
    serviceOf: id => members.get(id)?.service ?? 'shop',
    nameOf: id => id,
    hasLeft: id => members.get(id).state === 'left',
    lookUpSeeds: () => lookups++,
  });
  change('up', 'a');
  change('up', 'b');
  pass(300);
});

describe('a loss', () => {
  beforeEach(() => change('down', 'a'));

  it('ends after an hour', () => {
    expect([pass(3_599), pass(1), lost.isEmpty]).toEqual([['a'], [], true]);
  });

  it.each([
    ['the member returns', () => change('up', 'a')],
    ['a late leave arrives', () => (members.get('a').state = 'left')],
    ['another member takes the address', () => change('up', 'c', { endpoint: endpointOf('a'), service: 'billing' })],
  ])('ends 15 s after %s', (_name, cause) => {
    pass(100);
    cause();
    expect([pass(0), lost.missing, pass(14), pass(1)]).toEqual([['a'], [], ['a'], []]);
  });

  it('goes on if the returned member is suspected again', () => {
    change('up', 'a');
    change('suspect', 'a');
    expect(pass(20)).toEqual(['a']);
  });
});

describe('with a list of replicas, a loss', () => {
  beforeEach(() => list('self', 'a', 'b'));

  it('ends when the member is dropped, and counts again when it is listed again', () => {
    change('down', 'a');
    list('self', 'b');
    expect([pass(14), pass(1)]).toEqual([['a'], []]);
    list('self', 'a', 'b');
    expect(pass(1)).toEqual(['a']);
  });

  it('does not count again when a new member takes the dropped address', () => {
    change('down', 'a');
    list('self', 'b');
    pass(60);
    change('up', 'c', { endpoint: endpointOf('a') });
    list('self', 'a', 'b');
    expect(pass(1)).toEqual([]);
  });

  it('is not ended by an added replica', () => {
    change('down', 'a');
    change('up', 'c');
    list('self', 'a', 'b', 'c');
    expect(pass(600)).toEqual(['a']);
  });

  it('is not ended by a list that drops running members too', () => {
    list('self', 'a');
    pass(60);
    change('down', 'a');
    list('self', 'b');
    expect(repeat(59, ['self', 'b'], 60)).toEqual(['a']);
  });

  it('is not ended by a list that has once omitted this node', () => {
    change('down', 'a');
    list('a', 'b');
    expect(repeat(20, ['self', 'b'])).toEqual(['a']);
  });

  it.each([
    ['is ended', 30, []],
    ['is not ended', 31, ['a']],
  ])('%s by a list that once omitted a replica %i s after its start', (_name, age, expected) => {
    change('up', 'c');
    list('self', 'a', 'b', 'c');
    repeat(1, ['self', 'a', 'b'], age);
    repeat(3, ['self', 'a', 'b', 'c'], 60);
    change('down', 'a');
    expect(repeat(9, ['self', 'b', 'c'])).toEqual(expected);
  });

  it('ends after eight answers of full length, and causes lookups only until then', () => {
    const hosts = ['self', 'b', 'c'];
    change('down', 'a');
    expect([repeat(7, hosts), repeat(1, hosts), pass(100), lookups]).toEqual([['a'], [], [], 7]);
  });

  it('is not ended by a sample that is cached for a minute', () => {
    change('down', 'a');
    expect(repeat(60, ['self', 'b', 'c'], 1)).toEqual(['a']);
  });

  it('is not ended while dropped addresses keep returning', () => {
    change('down', 'a');
    for (const host of 'cdcdcd') expect(repeat(3, ['self', 'b', host])).toEqual(['a']);
  });

  it('is not ended by the drop of an earlier member at that address', () => {
    change('left', 'a');
    list('self', 'b');
    pass(100);
    change('up', 'c', { endpoint: endpointOf('a') });
    pass(200);
    change('down', 'c');
    expect(pass(100)).toEqual(['c']);
  });

  it.each([
    ['its host is dropped', () => list('self', 'b')],
    ['it is replaced', () => change('up', 'a:7002')],
  ])('of a cluster worker ends when %s', (_name, cause) => {
    change('up', 'a:7001');
    pass(200);
    change('down', 'a:7001');
    expect(pass(100)).toEqual(['a:7001']);
    cause();
    expect(pass(60)).toEqual([]);
  });
});

it.each([
  ['has ended if it was short-lived', {}, []],
  ['is missing until eight answers have omitted it', { earlierAnswers: 6 }, ['c']],
  ['is missing if it ran for two minutes', { lifetime: 120 }, ['c']],
  ['is missing until a lookup is recent enough', { lookupAfter: 29 }, ['c']],
  ['is missing if the list omits another replica', { hosts: ['self', 'a'] }, ['c']],
  ['is missing if the list omits this replica', { hosts: ['a', 'b'] }, ['c']],
  ['has ended if the list omits only other services', { hosts: ['a', 'b'], service: 'import' }, []],
  ['is missing if the name stands for one host', { hosts: ['a'], service: 'import' }, ['c']],
])('a member that was never listed %s', (_name, options, expected) => {
  const { lifetime = 119, lookupAfter = 30, hosts = ['self', 'a', 'b'], service = 'shop' } = options;
  change('up', 'c', { service });
  const { earlierAnswers = 7 } = options;
  repeat(earlierAnswers, hosts);
  pass(lifetime - 10 * earlierAnswers);
  change('down', 'c');
  pass(lookupAfter);
  list(...hosts);
  expect(pass(100)).toEqual(expected);
});

describe('with fixed seeds, a lost member', () => {
  it.each([
    ['is replaced by a later replica', ['down a', 'up c'], []],
    ['is replaced by the extra pod of a deploy', ['up c', 'left b', 'up d', 'down a'], []],
    ['is replaced after a scale-down', ['left b', 'down a', 'up c'], []],
    ['is not replaced by the earlier successor of another', ['up c', 'left b', 'down a'], ['a']],
    ['is not replaced by the later successor of another', ['left b', 'up c', 'down a'], ['a']],
    ['is not replaced by an older replica', ['up c', 'down c'], ['c']],
    ['is not replaced by a member that returns', ['down a', 'down b', 'up a'], ['b']],
  ])('%s', (_name, steps, expected) => {
    for (const step of steps) {
      change(...step.split(' '));
      pass(40);
    }
    expect(pass(20)).toEqual(expected);
  });

  it('is not replaced by a replica that was added over a minute before', () => {
    change('up', 'c');
    pass(65);
    change('down', 'a');
    expect(pass(100)).toEqual(['a']);
  });
});

it('awaits each of thousands of members that are lost together', () => {
  const ids = Array.from({ length: 2_000 }, (_, i) => `m${i}`);
  for (const id of ids) change('up', id);
  pass(300);
  for (const id of ids) change('down', id);
  expect(pass(600)).toEqual(ids);
});

it('counts a replica whose service becomes known after its join', () => {
  change('down', 'a');
  change('up', 'c', { service: 'unknown' });
  expect(pass(100)).toEqual(['a']);
  lost.recount(Object.assign(members.get('c'), { service: 'shop' }));
  expect(pass(1)).toEqual([]);
  lost.ignore('c');
  expect(pass(1)).toEqual(['a']);
});

it('lists the missing members, latest first, and counts those that remain', () => {
  expect(lost.remaining).toBe(2);
  change('down', 'a');
  pass(10);
  change('down', 'b');
  expect([lost.remaining, lost.missing.map(({ name }) => name)]).toEqual([0, ['b', 'a']]);
  expect([lost.since(310_000), lost.since(310_001)]).toEqual([['b'], []]);
  change('up', 'a');
  expect([lost.isMissing('a'), lost.isMissing('b'), lost.since(0), lost.remaining]).toEqual([false, true, ['b'], 1]);
});

it('counts a member that is first heard of as a suspect, but none that has departed', () => {
  change('suspect', 'c');
  expect(lost.remaining).toBe(3);
  change('left', 'a');
  lost.recount(members.get('a'));
  expect(lost.remaining).toBe(2);
});

it.each([
  ['another member has its address', 'b'],
  ['this node has its address', 'self'],
])('a member is not missing if %s when it goes down', (_name, address) => {
  change('up', 'c', { endpoint: endpointOf(address) });
  change('down', 'c');
  expect([lost.isMissing('c'), pass(14), pass(1)]).toEqual([false, ['c'], []]);
});

it('a lost member that is heard of as a suspect stays missing, until its hour has passed', () => {
  change('down', 'a');
  change('up', 'c');
  expect(pass(100)).toEqual([]);
  change('suspect', 'a');
  expect([pass(3_499), pass(1)]).toEqual([['a'], []]);
});

it.each([{ zone: 'b' }, { service: 'billing' }])('a member with %j replaces no lost replica', fields => {
  change('down', 'a');
  change('up', 'c', fields);
  expect(pass(100)).toEqual(['a']);
});

it('a short-lived member that was never listed can be replaced while no lookup is recent enough', () => {
  change('up', 'c', { service: 'import' });
  repeat(8, ['self', 'a', 'b']);
  change('down', 'c');
  change('up', 'd', { service: 'import' });
  change('suspect', 'd');
  expect([pass(59), pass(1), lookups]).toEqual([['c'], [], 1]);
});

it('a replaced member is missing again when its service shrinks', () => {
  change('down', 'a');
  change('up', 'c');
  expect([pass(59), pass(1)]).toEqual([['a'], []]);
  change('left', 'c');
  expect([pass(59), pass(1)]).toEqual([[], ['a']]);
});

it('the size of one service does not count for a loss of another', () => {
  change('up', 'c', { service: 'billing' });
  pass(100);
  change('down', 'a');
  change('down', 'c');
  change('up', 'd', { service: 'billing' });
  expect(pass(100)).toEqual(['a']);
});

it.each([
  ['counts from the suspicion', false, []],
  ['does not count from a refuted suspicion', true, ['a']],
])('the failure that a new replica replaces %s', (_name, isRefuted, expected) => {
  change('suspect', 'a');
  if (isRefuted) change('up', 'a');
  pass(1);
  change('up', 'c');
  pass(100);
  change('down', 'a');
  expect(pass(100)).toEqual(expected);
});
