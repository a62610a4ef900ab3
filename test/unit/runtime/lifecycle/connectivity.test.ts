import { describe, expect, it } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { ShutdownState } from '../../../../lib/runtime/base/shutdown-state.js';
import { Connectivity } from '../../../../lib/runtime/lifecycle/connectivity.js';
import { NodeListeners } from '../../../../lib/runtime/listeners/node-listeners.js';
import { JoinState } from '../../../../lib/runtime/members/join-state.js';
import { GWYH_VISITOR } from '../../../../lib/runtime/members/visitor.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

const TOOL = { tags: { [GWYH_VISITOR]: 'watch' } };

const endpointOf = address => ({ address, port: 7 });

let clock, connectivity, members, parts, engine, directory, resolver, lines, partitions, lateJoins;

/** A node on the host "self" with a detection time of 3 s. A member's id is also its name and its host. */
function start(seeds = [], { tags = {}, ...more } = {}) {
  [clock, members, lines, partitions, lateJoins] = [new VirtualNetwork(), new Map(), [], [], []];
  const logger = new Log({ log: line => lines.push(line), warn: line => lines.push(line) }, []);
  const listeners = new NodeListeners(logger);
  listeners.partition.add(cause => partitions.push(cause));
  const heartbeat = { intervalMs: 1_500, missed: 2 };
  const peers = seeds.map(host => ({ host, port: 7 }));
  const joinHost = { isReady: () => true, findInstance: () => connectivity.findInstance() };
  parts = {
    id: 'self',
    settings: { network: clock, logger, heartbeat, peers, zone: 'eu', cluster: 'shop', ...more },
    labels: { nameOf: id => id },
    handlers: { tags },
    instance: { service: 'shop' },
    listeners,
    joinState: new JoinState(joinHost, listeners.createList()),
    shutdown: new ShutdownState(4_000),
    missed: { addLateJoin: apartMs => lateJoins.push(apartMs) },
    channels: { listUnawareOfJoin: () => [] },
  };
  resolver = { current: seeds.map(endpointOf), unresolved: [], start() {} };
  engine = {
    get members() {
      return [...members.values()].filter(({ state }) => state === 'up' || state === 'suspect');
    },
    get suspects() {
      return engine.members.filter(({ state }) => state === 'suspect').map(({ id }) => id);
    },
    member: id => members.get(id),
    membersAt: host => engine.members.filter(({ id }) => id === host),
    seeds: { candidates: () => resolver.current, has: () => true, lastAnswer() {}, wasDialled: () => true },
    linkedSince: Infinity,
    peerCount: 0,
  };
  directory = {
    nameOf: id => ({ service: members.get(id)?.service ?? 'shop' }),
    profileOf: id => members.get(id),
    isEnding: id => members.get(id).isEnding,
  };
  connectivity = new Connectivity(parts, engine, directory, resolver, { address: endpointOf('self') });
}

function change(type, id, fields = {}) {
  const member = members.get(id) ?? {
    id,
    zone: 'eu',
    endpoint: endpointOf(id),
    tags: {},
    incarnation: clock.wallClock(),
  };
  members.set(id, Object.assign(member, fields, { state: type, changedAt: clock.now() }));
  connectivity.memberChanged({ type, member });
  parts.joinState.update();
}

function join(...ids) {
  for (const id of ids) change('up', id);
  parts.joinState.readinessChanged(true);
}

/** A node that has run with these members for 100 s, and has no review pending. */
function startWith(...ids) {
  start();
  join(...ids);
  clock.advance(100_000);
  lines.length = 0;
}

function isPartitionedAfter(ms) {
  clock.advance(ms);
  return connectivity.isPartitioned;
}

describe('a silence', () => {
  it('of suspects is a partition from the first review after 4.5 s, until 15 s after the next one without them', () => {
    startWith('b', 'a', 'c');
    change('suspect', 'b');
    clock.advance(1_000);
    change('suspect', 'a');
    expect([3_999, 1].map(isPartitionedAfter)).toEqual([false, true]);
    for (const id of 'ab') change('up', id);
    expect([17_499, 1].map(isPartitionedAfter)).toEqual([true, false]);
    expect([partitions, connectivity.partitionedUntil]).toEqual([['Missing: a, b.', undefined], clock.now()]);
    const endedAt = clock.now();
    change('suspect', 'a');
    clock.advance(2_500);
    expect(connectivity.partitionedUntil).toBe(endedAt);
  });

  it.each([
    ['a tool', () => [change('suspect', 'tool', TOOL), change('suspect', 'a'), change('up', 'a')]],
    ['a member that has announced its end', () => change('suspect', 'a', { isEnding: true })],
    ['a node that is ready again', () => [connectivity.unready(), connectivity.ready()]],
  ])('of %s is no partition', (_, act) => {
    startWith('a');
    act();
    expect(isPartitionedAfter(10_000)).toBe(false);
  });

  it.each([
    [false, true],
    [true, false],
  ])('of a node without links counts only for members that it has not heard of since (%s)', (isHeard, expected) => {
    startWith('a');
    connectivity.unready();
    clock.advance(1_000);
    if (isHeard) change('up', 'a');
    expect([3_999, 1].map(isPartitionedAfter)).toEqual([false, expected]);
  });
});

describe('a loss', () => {
  it('is a partition at once, names the latest eight members, and is logged once', () => {
    const ids = [...'abcdefghi'];
    startWith(...ids);
    for (const id of ids) change('down', id);
    expect([connectivity.isPartitioned, connectivity.mayHaveInstances()]).toEqual([true, true]);
    const lostNames = [...'ihgfedcb'];
    expect(connectivity.missing).toEqual({ lostNames, lostAddresses: lostNames.map(name => `${name}:7`) });
    clock.advance(70_000);
    expect([lines, partitions]).toEqual([[expect.stringContaining('9 of 9')], ['Missing: a, b, c and 6 more.']]);
  });

  it('is not logged later, when others leave', () => {
    startWith(...'abcde');
    for (const id of 'ab') change('down', id);
    clock.advance(2_500);
    for (const id of 'cd') change('left', id);
    clock.advance(2_500);
    expect(lines).toEqual([]);
  });

  it('ends with a late leave, which also ends the wait for the member', () => {
    startWith('a', 'b');
    const departures = [];
    parts.listeners.silentDeparture.add(({ name, missingMs }) => missingMs === 0 && departures.push(name));
    change('down', 'a');
    clock.advance(20_000);
    members.get('a').state = 'left';
    expect([2_500, 15_000].map(isPartitionedAfter)).toEqual([true, false]);
    expect(departures).toEqual(['a', 'a']);
  });

  it.each([
    ['a replica', { service: 'shop' }, false],
    ['another service', {}, true],
    ['a tool', { service: 'shop', ...TOOL }, true],
  ])('is made up for only by a replica, if a late profile shows %s', (_, profile, expected) => {
    startWith('a');
    change('down', 'a');
    change('up', 'b', { service: 'unknown' });
    Object.assign(members.get('b'), profile);
    directory.onProfile('b');
    expect(isPartitionedAfter(70_000)).toBe(expected);
  });

  it('counts again when the replacement goes, although the node was whole in between', () => {
    startWith('a');
    change('down', 'a');
    change('up', 'b');
    expect(isPartitionedAfter(70_000)).toBe(false);
    change('left', 'b');
    expect(isPartitionedAfter(70_000)).toBe(true);
  });

  it('ends when discovery drops the member', () => {
    start(['shop.test']);
    resolver.current = ['self', 'a', 'b'].map(endpointOf);
    join('a', 'b');
    const list = hosts => connectivity.seedListed(parts.settings.peers[0], hosts.map(endpointOf));
    clock.advance(300_000);
    list(['self', 'a', 'b']);
    change('down', 'a');
    list(['self', 'b']);
    expect([14_999, 1].map(isPartitionedAfter)).toEqual([true, false]);
  });

  it.each([
    ['closes', () => [parts.shutdown.enter('closing', 0), change('down', 'a')]],
    ['stops', () => [change('down', 'a'), connectivity.stop()]],
  ])('is not reported by a node that %s', (_, act) => {
    startWith('a');
    parts.listeners.silentDeparture.add(({ name }) => lines.push(name));
    act();
    clock.advance(20_000);
    expect([lines, partitions]).toEqual([[], []]);
  });
});

describe('seeds', () => {
  it.each([
    [[], {}, [false, false, false]],
    [['a'], {}, [true, true, false]],
    [['a'], { isPeersDefault: true }, [false, false, false]],
    [['self'], {}, [false, false, true]],
    [['self', 'a'], {}, [false, false, false]],
  ])('%j with %j make a node await its join, an outsider and a single replica: %j', (seeds, settings, expected) => {
    const answers = ['awaitsJoin', 'isOutsider', 'isSingleReplica'].map(method => {
      start(seeds, settings);
      return connectivity[method]();
    });
    expect(answers).toEqual(expected);
  });

  it('that list nobody make no outsider, and a node that has joined awaits nothing', () => {
    start(['a']);
    resolver.current = [];
    expect([connectivity.awaitsJoin(), connectivity.isOutsider()]).toEqual([true, false]);
    join('a');
    expect(connectivity.awaitsJoin()).toBe(false);
  });

  it('that list only this node make no single replica while a member is missing', () => {
    start(['self']);
    join('a');
    change('down', 'a');
    expect(connectivity.isSingleReplica()).toBe(false);
  });

  it('that are silent for 5 s are a partition, which the first join ends at once', () => {
    start(['a']);
    connectivity.seedsResolved();
    expect([4_999, 1].map(isPartitionedAfter)).toEqual([false, true]);
    join('a');
    expect(partitions).toEqual([expect.stringContaining('No seed'), undefined]);
    change('left', 'a');
    expect(connectivity.mayHaveInstances()).toBe(false);
  });

  it('of the default may be other instances for 5 s, and are never a partition', () => {
    start(['a'], { isPeersDefault: true });
    clock.advance(4_999);
    expect(connectivity.mayHaveInstances()).toBe(true);
    clock.advance(1);
    expect([connectivity.mayHaveInstances(), isPartitionedAfter(10_000)]).toEqual([false, false]);
  });

  it.each([
    [1, false, 1],
    [0, false, 0],
    [1, true, 0],
  ])('that are listed later, with %i peers and a brief answer (%s), draw %i warnings', (peerCount, answers, count) => {
    startWith('a');
    engine.peerCount = peerCount;
    resolver.current = ['a', 'b'].map(endpointOf);
    connectivity.seedsResolved();
    if (answers) for (const type of ['up', 'left']) change(type, 'b');
    clock.advance(180_000);
    expect(lines.filter(line => line.includes('not answered once'))).toHaveLength(count);
  });
});

const old = () => ({ incarnation: clock.wallClock() - 60_000 });

function joinLate(settings) {
  start([], settings);
  clock.advance(20_000);
  change('up', 'a', old());
  parts.joinState.readinessChanged(true);
}

describe('a join 20 s after the start', () => {
  it.each([{ observer: true }, { zone: GWYH_VISITOR }, TOOL])(
    'is neither late nor logged for the tool %j',
    settings => {
      joinLate(settings);
      change('up', 'b');
      change('down', 'b');
      clock.advance(5_000);
      expect([lines, lateJoins]).toEqual([[], []]);
    },
  );

  it('is not reported as late once the node has stopped', () => {
    joinLate();
    connectivity.stop();
    clock.advance(500);
    expect(lateJoins).toEqual([]);
  });

  it.each([
    ['is late until its first link', false, 8_000],
    ['is late until then if the first link was to a visitor', true, 20_000],
  ])('%s, which an old member may show afterwards', (_, wasVisited, apartMs) => {
    start();
    engine.linkedSince = clock.now() + 8_000;
    if (wasVisited) join();
    clock.advance(20_000);
    join('a');
    change('up', 'b', old());
    clock.advance(500);
    expect(lateJoins).toEqual([apartMs]);
  });
});
