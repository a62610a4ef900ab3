import { describe, expect, it } from 'vitest';
import { Scheduler } from '../../../../../lib/runtime/messaging/scheduler.js';
import { Reachability } from '../../../../../lib/runtime/routing/load-balancing/reachability.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

/** It is 1,000 ms. Members `a` and `b` are up. */
function setUp(intervalMs = 1_000) {
  const network = new VirtualNetwork();
  network.advance(1_000);
  const members = Object.fromEntries(
    [...'ab'].map((id, port) => [id, { id, state: 'up', endpoint: { address: '10.0.0.1', port } }]),
  );
  const [lines, gone] = [[], []];
  const relayed = new Set();
  const reachability = new Reachability(
    { heartbeat: { intervalMs, missed: 5 } },
    { log: line => lines.push(line), warn: (_code, line) => lines.push(line) },
    { member: id => members[id], unicast: { isBypassed: id => relayed.has(id) } },
    new Scheduler(network),
    id => gone.push([id, network.now()]),
  );
  const steps = {
    closed: id => reachability.portClosed(members[id].endpoint),
    otherClosed: () => steps.closed('b'),
    relayed: id => relayed.add(id),
    abandoned: id => reachability.abandoned(id),
  };
  for (const path of ['responsive', 'silent', 'cut']) steps[path] = id => reachability.pathChanged(id, path);
  for (const type of ['up', 'suspect', 'down', 'left']) {
    steps[type] = id => reachability.memberChanged({ type, member: Object.assign(members[id], { state: type }) });
  }
  /** A number lets that many milliseconds pass. */
  const play = (script, id = 'a') => script.forEach(step => (steps[step] ? steps[step](id) : network.advance(step)));
  return { reachability, members, lines, gone, play };
}

it.each([
  [['down'], 16_000],
  [['down', 500, 'down'], 16_000],
  [['left'], 1_000],
  [['abandoned', 'down'], 1_000],
  [['down', 500, 'up'], undefined],
  [['down', 500, 'suspect'], undefined],
  [['down', 500, 'abandoned'], undefined],
  [['down', 500, 'up', 'down'], 16_500],
  [['closed'], undefined],
  [['closed', 'down'], 1_000],
  [['down', 500, 'closed'], 1_500],
  [['down', 500, 'otherClosed'], 16_000],
  [['closed', 'suspect', 'silent', 'down'], 1_000],
  [['closed', 'up', 'down'], 16_000],
  [['closed', 'responsive', 'down'], 16_000],
  [['closed', 'relayed', 'down'], 16_000],
  [['closed', 19_999, 'down'], 20_999],
  [['closed', 20_000, 'down'], 36_000],
])('after %j, a member is given up at %s ms', (script, at) => {
  const { gone, play } = setUp();
  play([...script, 60_000]);
  expect(gone).toEqual(at === undefined ? [] : [['a', at]]);
});

it('a member does not linger if it takes 20 s to be reported down', () => {
  const { reachability, gone, play } = setUp(4_000);
  play(['down']);
  expect([gone, reachability.isLingering('a')]).toEqual([[['a', 1_000]], false]);
});

it('a lingering member is probed once, when a request waits for it', () => {
  const { reachability, play } = setUp();
  const take = test => [...reachability.takeUnprobed(test)];
  for (const id of 'ab') play(['down'], id);
  expect([...reachability.lingering]).toEqual(['a', 'b']);
  expect([take(id => id === 'a'), take(id => id === 'a')]).toEqual([['a'], []]);
  play(['up'], 'b');
  expect([take(() => true), [...reachability.lingering]]).toEqual([[], ['a']]);
});

it.each([
  [[], 'responsive'],
  [['silent'], 'silent'],
  [['down', 'silent'], 'silent'],
  [['left', 'silent'], 'responsive'],
  [['abandoned', 'silent'], 'lost'],
  [['abandoned', 'responsive'], 'responsive'],
  [['silent', 'left', 'abandoned'], 'responsive'],
])('after %j, the path to a member is %s', (script, path) => {
  const { reachability, play } = setUp();
  play(script);
  expect(reachability.pathOf('a')).toBe(path);
});

it('a member is a suspect until it is up again', () => {
  const { reachability, play } = setUp();
  const states = ['suspect', 'up', 'down'].map(state => (play([state]), reachability.healthOf('a').isSuspect));
  expect([...states, reachability.healthOf('self').isSuspect]).toEqual([true, false, true, false]);
});

it('only the drain of a known member is remembered', () => {
  const { reachability } = setUp();
  for (const id of ['a', 'unknown']) reachability.markDraining(id);
  expect(['a', 'b', 'unknown'].map(id => reachability.isDraining(id))).toEqual([true, false, false]);
  expect(reachability.hasClosedPort('unknown')).toBe(false);
});

describe('a cut path', () => {
  it('is logged once, and so is its return', () => {
    const { lines, play } = setUp();
    play(['silent', 'responsive', 'cut', 'silent', 'cut', 'responsive', 'responsive']);
    expect(lines).toEqual([
      expect.stringContaining('but not this node. Requests avoid it'),
      'Node a answers this node again.',
    ]);
  });

  it('is not taken for mended while a relay carries the answers', () => {
    const { reachability, lines, play } = setUp();
    for (const id of ['a', 'unknown']) reachability.logCut(id, true, true);
    play(['relayed', 'responsive']);
    expect(lines).toEqual([expect.stringContaining('Another member relays its messages')]);
  });
});
