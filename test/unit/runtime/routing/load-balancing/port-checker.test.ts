import { describe, expect, it } from 'vitest';
import { PressureLevel } from '../../../../../lib/engine/index.js';
import { PortChecker } from '../../../../../lib/runtime/routing/load-balancing/port-checker.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const LOOPBACK = '127.0.0.1';

/** A member's id is its port. The socket is a mock, which only records the checks. */
function setUp(specs, { isSwamped = false, canCheck = true } = {}) {
  const network = new VirtualNetwork();
  const members = specs.map(({ address = '10.0.0.1', ...spec }, port) => ({
    endpoint: { address, port },
    hasStream: true,
    ...spec,
  }));
  const checks = [];
  const unicast = {
    hasStream: id => members[id]?.hasStream ?? true,
    isCongested: id => members[id].isCongested,
    streams: () => members.keys(),
  };
  const checker = new PortChecker(
    {
      unicast,
      peer: id => members[id],
      member() {},
      pressure: { level: () => PressureLevel.swamped - Number(!isSwamped) },
    },
    network,
    {
      address: { address: LOOPBACK, port: 99 },
      checkPort: canCheck ? ({ port }) => checks.push(`${port} at ${network.now()}`) : undefined,
    },
    { isLingering: id => members[id]?.isLingering, hasClosedPort: id => members[id].isClosed === true },
  );
  return { network, members, checks, checker };
}

it.each([
  [{}, {}, 1],
  [{ hasStream: false }, {}, 0],
  [{ isCongested: true }, {}, 0],
  [{ isCongested: true, address: LOOPBACK }, {}, 1],
  [{}, { isSwamped: true }, 0],
  [{ isLingering: true }, { isSwamped: true }, 1],
  [{}, { canCheck: false }, 0],
])('a silent member %j of a node %j gets %i checks', (spec, options, count) => {
  const { checks, checker } = setUp([spec], options);
  for (const id of [0, 'unknown']) checker.unanswered(id);
  expect(checks).toHaveLength(count);
});

it('a member is checked at most every 250 ms, and only with a reason', () => {
  const { network, members, checks, checker } = setUp([{}]);
  const member = { id: 0, ...members[0] };
  checker.memberChanged({ type: 'suspect', member });
  for (const ms of [100, 249, 1]) {
    network.advance(ms);
    checker.memberChanged({ type: 'down', member });
  }
  network.advance(1_000);
  expect(checks).toEqual(['0 at 100', '0 at 350']);
});

it.each([
  ['10.0.0.1', 4],
  [LOOPBACK, 16],
])('at %s, %i members are checked at once, and then one in each interval', (address, limit) => {
  const { network, members, checks, checker } = setUp(Array(limit + 3).fill({ address }));
  for (const id of members.keys()) checker.unanswered(id);
  members[limit].hasStream = false;
  network.advance(2_000);
  expect(checks.slice(limit - 1)).toEqual([`${limit - 1} at 0`, `${limit + 1} at 250`, `${limit + 2} at 500`]);
});

it.each([
  ['it stops lingering', ({ members }) => (members[0].isLingering = false), 4],
  ['its stream is discarded', ({ members }) => (members[0].hasStream = false), 3],
  ['the node stops', ({ checker }) => checker.stop(), 3],
])('a lingering member is checked in each interval until %s', (_, end, count) => {
  const lab = setUp([{ isLingering: true }]);
  lab.checker.unanswered(0);
  lab.network.advance(600);
  end(lab);
  lab.network.advance(2_000);
  expect(lab.checks).toHaveLength(count);
});

describe('a new member', () => {
  it.each([
    [LOOPBACK, ['1 at 1000']],
    ['10.0.0.1', []],
  ])('at %s leads to the checks %j of the quiet members on its host', (address, expected) => {
    const others = [{ address, lastReceivedAt: 900 }, { address, lastReceivedAt: 901 }, { address: '127.0.0.2' }];
    const { network, members, checks, checker } = setUp([{ address }, ...others]);
    network.advance(1_000);
    checker.memberChanged({ type: 'up', member: { id: 0, ...members[0] } });
    expect(checks).toEqual(expected);
  });
});

it.each([
  ['its port is closed', { isClosed: true }, [], true],
  ['its port is closed, and is a seed', { isClosed: true }, [0], true],
  ['its port is closed, and the other seeds are taken', { isClosed: true }, [1, 99], true],
  ['this node has its port', { endpoint: { address: LOOPBACK, port: 99 } }, [], true],
  ['a member that answers has its port', { endpoint: { address: LOOPBACK, port: 1 } }, [], true],
  ['nothing is known of its port', {}, [], false],
  ['it may have moved to a vacant seed', { isClosed: true }, [50], false],
  ['it is on another host', { isClosed: true, address: '10.0.0.1' }, [], false],
])('only a loopback port that is closed or taken proves a member has ended: %s', (_, spec, seedPorts, hasEnded) => {
  const { checker } = setUp([{ address: LOOPBACK, ...spec }, { address: LOOPBACK }]);
  const seeds = seedPorts.map(port => ({ address: LOOPBACK, port }));
  expect([checker.hasEnded(0, [1], seeds), checker.hasEnded('unknown', [], [])]).toEqual([hasEnded, false]);
});
