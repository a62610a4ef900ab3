import { beforeEach, describe, expect, it } from 'vitest';
import { decodePart } from '../../../../../lib/runtime/delivery/messages/farewell-messages.js';
import { settledIdOf, shortIdOf } from '../../../../../lib/runtime/delivery/messages/positions-messages.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { Lab, times, TOOL } from '../../node-lab.js';

/** The later a member was added, the nearer it is. Only the first one listens. */
let lab, members, listener;
beforeEach(() => {
  lab = new Lab();
  members = times(10, i => lab.add({ names: [i === 0 ? 'a' : 'b'] }).setRoundTrip(10 - i));
  [listener] = members;
  lab.pass(40_000);
});

function emit(...event) {
  lab.emit(...event);
  listener.confirm(1_000_000);
}
function sayFarewell() {
  lab.sender.sayFarewell(lab.time);
  return members[1].take('eventPositions').findLast(({ settled }) => settled);
}
const keeperIndexes = () => members.flatMap((each, i) => (each.take('farewellEnd').length > 0 ? i : []));

describe('a large farewell', () => {
  it.each([
    ['all links are fine', [8, 9], () => undefined],
    ['the nearest is unresponsive', [7, 8], () => members[9].stopAnswering()],
    ['the nearest is closing', [7, 8], () => members[9].announce({ names: ['b'], handling: { draining: true } })],
    ['the nearest is a tool', [7, 8], () => Object.assign(members[9], TOOL).announce({ names: ['b'] })],
    ['the nearest is still starting', [8, 9], () => members.push(lab.add(null).setRoundTrip(0))],
    ['only one link is fine', [], () => members.slice(1).forEach(each => each.stopAnswering())],
  ])('if %s, goes to the members %j', (_, keepers, act) => {
    emit('a', 2_000);
    act();
    sayFarewell();
    expect(keeperIndexes()).toEqual(keepers);
  });

  it('is sent to a keeper in parts, with their number, and awaited until each has it or is down', () => {
    emit('a', 2_000);
    sayFarewell();
    const parts = members[9].take('farewellPart').map(({ id, body }) => decodePart(id, body));
    expect(parts).toMatchObject([
      { kind: Kind.eventPositions, origin: lab.self.id },
      { kind: Kind.events, id: 1 },
    ]);
    expect([members[9].take('farewellEnd'), members[1].take()]).toMatchObject([[{ id: 2 }], []]);
    lab.engine.unicast.busySince = id => (lab.members.get(id).isAcknowledged ? lab.time + 1 : lab.time);
    const acts = [() => undefined, () => (members[9].isAcknowledged = true), () => members[8].become('down')];
    expect(acts.map(act => [act(), lab.sender.farewell.unackedKeepers][1])).toEqual([2, 1, 0]);
  });

  it.each([
    [2_000, true],
    [10, false],
  ])('of %i bytes follows the preambles, at the keepers: %s', (bytes, isKept) => {
    emit('a', bytes);
    lab.sendAhead();
    sayFarewell();
    const first = members[9].take('farewellPart').map(({ id, body }) => decodePart(id, body).kind)[0];
    expect([first, members[1].take('preamble').length]).toEqual(isKept ? [Kind.preamble, 0] : [undefined, 1]);
  });
});

describe('a referral', () => {
  it('names the listeners that are down and lack events, and those that were met within 40 s', () => {
    members[2].announce({ names: ['b', 'c'], epoch: 1 });
    ['down', 'up'].forEach(type => members[3].become(type));
    lab.pass(39_999);
    ['down', 'up', 'down'].forEach(type => listener.become(type));
    lab.emit('a', 2_000);
    const settled = [settledIdOf(members[2].id, 1), settledIdOf(members[3].id, 0)];
    expect(sayFarewell()).toMatchObject({ type: 'referral', owed: [shortIdOf(listener.id)], settled });
  });

  it('names no topics', () => {
    times(6, i => emit(`p${i}`, 500));
    expect(sayFarewell()).toMatchObject({ type: 'referral', positions: [], settled: [] });
  });
});

it.each([
  [30, 0],
  [40, 10],
])('a farewell after %i long topics names %i members that the merged position could mislead', (count, named) => {
  members.forEach(each => each.stopAnswering());
  times(count, i => lab.emit(String(i).padEnd(1_000, 'x')));
  expect(sayFarewell().settled).toHaveLength(named);
});
