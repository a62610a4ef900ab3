import { expect, it } from 'vitest';
import { announceDelay } from '../../../../support/nodes/announce-delay.js';
import { idOf, RoutingLab } from '../lab.js';

const LOOPBACK = '127.0.0.1';
const OWN_PORT = 6969;

/** A member's port is its number. The socket only records the checks. */
function setUp(specs) {
  const checks = [];
  const lab = new RoutingLab({ socket: { checkPort: ({ port }) => checks.push(`${port} at ${lab.elapsedMs}`) } });
  for (const spec of specs) lab.add(spec).connect();
  lab.network.advance(1_000);
  checks.length = 0;
  const missHeartbeat = ({ id }) => lab.report({ type: 'heartbeat_overdue', id });
  return { lab, members: lab.members, checks, missHeartbeat };
}

it.each([
  [{}, 0, 'suspect', 1],
  [{ hasStream: false }, 0, 'suspect', 0],
  [{ isCongested: true }, 0, 'suspect', 0],
  [{ isCongested: true, address: LOOPBACK }, 0, 'suspect', 1],
  [{}, 5, 'suspect', 0],
  [{}, 5, 'down', 1],
])('a silent member %j of a node that is %i s late gets, as %s, %i checks', (spec, seconds, state, count) => {
  const { lab, members, checks, missHeartbeat } = setUp([spec]);
  announceDelay(lab.node, seconds);
  members[0].become(state);
  for (const member of [members[0], { id: idOf(9) }]) missHeartbeat(member);
  expect(checks).toHaveLength(count);
});

it('a member is checked at most every 250 ms, and only with a reason', () => {
  const { lab, members, checks, missHeartbeat } = setUp([{}]);
  members[0].become('suspect');
  for (const ms of [100, 249, 1]) {
    lab.network.advance(ms);
    missHeartbeat(members[0]);
  }
  lab.network.advance(1_000);
  expect(checks).toEqual(['1 at 1100', '1 at 1350']);
});

it.each([
  ['10.0.0.1', 4],
  [LOOPBACK, 16],
])('at %s, %i members are checked at once, and then one in each interval', (address, limit) => {
  const { lab, members, checks, missHeartbeat } = setUp(Array(limit + 3).fill({ address }));
  members.forEach(missHeartbeat);
  members[limit].hasStream = false;
  lab.network.advance(2_000);
  expect(checks.slice(limit - 1)).toEqual([`${limit} at 1000`, `${limit + 2} at 1250`, `${limit + 3} at 1500`]);
});

it.each([
  ['it stops lingering', ({ members }) => members[0].become('up'), 4],
  ['its stream is discarded', ({ members }) => (members[0].hasStream = false), 3],
  ['the node stops', ({ running }) => running.messaging.scheduler.stop(), 3],
])('a lingering member is checked in each interval until %s', (_, end, count) => {
  const { lab, members, checks } = setUp([{}]);
  members[0].become('down');
  lab.network.advance(600);
  end(lab);
  lab.network.advance(2_000);
  expect(checks).toHaveLength(count);
});

it.each([
  [LOOPBACK, ['1 at 1000']],
  ['10.0.0.1', []],
])('a new member at %s leads to the checks %j of the quiet members on its host', (address, expected) => {
  const { lab, members, checks } = setUp([{ address }, { address }, { address: '127.0.0.2' }]);
  for (const [i, quietMs] of [100, 99].entries())
    lab.engine.peer(members[i].id).lastReceivedAt = lab.network.now() - quietMs;
  lab.add({ address });
  expect(checks).toEqual(expected);
});

it.each([
  ['its port is closed', { isClosed: true }, [], true],
  ['its port is closed, and is a seed', { isClosed: true }, [1], true],
  ['its port is closed, and the other seeds are taken', { isClosed: true }, [2, OWN_PORT], true],
  ['this node has its port', { port: OWN_PORT }, [], true],
  ['a member that answers has its port', { port: 2 }, [], true],
  ['nothing is known of its port', {}, [], false],
  ['it may have moved to a vacant seed', { isClosed: true }, [50], false],
  ['it is on another host', { isClosed: true, address: '10.0.0.1' }, [], false],
])('only a loopback port that is closed or taken proves a member has ended: %s', (_, spec, seedPorts, hasEnded) => {
  const lab = new RoutingLab();
  const [member, other] = [spec, {}].map(fields => lab.add({ address: LOOPBACK, ...fields }));
  if (spec.isClosed) lab.messaging.reachability.portClosed(member.endpoint);
  const seeds = seedPorts.map(port => ({ address: LOOPBACK, port }));
  const answers = [member.id, idOf(9)].map(id => lab.running.portChecker.hasEnded(id, [other.id], seeds));
  expect(answers).toEqual([hasEnded, false]);
});
