import { beforeEach, describe, expect, it } from 'vitest';
import { Isolation } from '../../../../lib/engine/membership/isolation.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { Reconnector } from '../../../../lib/engine/membership/reconnector.js';
import { EngineLab, endpointOf, idOf } from '../../../support/engine/engine-lab.js';

const HOUR = 3_600_000;

let lab, table, dialled, reconnector;

const dial = ({ id }) => dialled.push(Number.parseInt(id.slice(0, 8), 16));

/** Every random byte is the given one, so 255 rules out each random dial, and 0 makes it. */
function start(byte = 255) {
  [lab, table, dialled] = [new EngineLab({ random: bytes => bytes.fill(byte) }), new MemberTable(), []];
  reconnector = new Reconnector(lab.context, table, dial);
}

beforeEach(() => start());

function learn(number, state = 'up', at = 0, { endpoint = endpointOf(number), incarnation = 1 } = {}) {
  table.merge({ id: idOf(number), incarnation, state, endpoint, zone: 'here' }, at);
}

/** The dials of one round, which comes within 2.5 s. */
function round(now = 100) {
  reconnector.lost(now);
  lab.advanceTo(now + 2_500);
  return dialled.splice(0);
}

describe('lost members', () => {
  it.each([
    [[], [15, 14]],
    [[0x90], [15, 13]],
    [[1], [14, 12]],
    [[1, 2], [13]],
  ])('are divided by rank, latest first: beside the members %j, this node dials %j', (live, assigned) => {
    for (const number of live) learn(number);
    for (const number of [11, 12, 13, 14, 15]) learn(number, 'down', number);
    expect(round()).toEqual(assigned);
  });

  it('take one place for each address, and none for one where a member is live', () => {
    learn(0x90);
    learn(11, 'down', 11);
    for (const number of [12, 13, 14]) learn(number, 'down', number, { endpoint: endpointOf(99) });
    learn(10, 'down', 10);
    learn(15, 'down', 15, { endpoint: endpointOf(0x90) });
    expect(round()).toEqual([14, 10]);
  });

  it('are dialled in each round until they return, and then no timer is left', () => {
    learn(11, 'down');
    reconnector.lost(0);
    lab.advanceTo(7_500);
    learn(11, 'up', 7_500, { incarnation: 2 });
    lab.advanceTo(10_000);
    expect([dialled, lab.context.timers.size]).toEqual([[11, 11, 11], 0]);
  });

  // One lost member among three live ones is due with a chance of 2 s / 15 s / 3, which is 11.3 of 255.
  it.each([
    [11, 1, 1],
    [12, 1, 0],
    [127, 30, 1],
    [128, 30, 0],
  ])('at the random byte %i, if there are %i, get %i dials by chance', (byte, lost, count) => {
    start(byte);
    for (const number of [1, 2]) learn(number);
    for (let i = 0; i < lost; i++) learn(11 + i, 'down', 0, { endpoint: endpointOf(1) });
    expect(round()).toHaveLength(count);
  });

  it.each([
    [HOUR - 3_000, 255, [11]],
    [HOUR, 255, []],
    [HOUR, 0, [11]],
    [24 * HOUR, 0, []],
  ])('after %i ms, at the random byte %i, get the dials %j', (now, byte, expected) => {
    start(byte);
    learn(11, 'down', 20 * HOUR);
    expect(round(20 * HOUR + now)).toEqual(expected);
  });

  it.each([
    ['nothing happens', () => {}, 100, true],
    ['they have returned', () => [learn(11), learn(12)], 100, false],
    ['a day has passed', () => {}, 24 * HOUR, false],
  ])('that were dropped in isolation are dialled until they return or expire: %s', (_, prepare, now, isKept) => {
    for (const number of [11, 12]) {
      learn(number);
      const member = table.get(idOf(number));
      table.drop(member, number);
      reconnector.allLost([member], now);
    }
    prepare();
    lab.advanceTo(now + 2_500);
    expect([dialled, reconnector.hasForgotten(idOf(11))]).toEqual([isKept ? [12, 11] : [], isKept]);
    expect(reconnector.hasForgotten(idOf(13))).toBe(false);
  });
});

describe('a node without links', () => {
  let isolation, lostAt;

  beforeEach(() => {
    lostAt = [];
    isolation = new Isolation(lab.context, lab.peers, table, dial, now => lostAt.push(now));
    learn(1);
  });

  it.each([
    [0, 30_100],
    [5_000, 35_000],
  ])('that last hears a peer at %i ms gives its members up at %i ms', (heardAt, at) => {
    const peer = lab.meet(1);
    for (const now of [100, 200]) isolation.linksChanged(now);
    lab.advanceTo(5_000);
    peer.lastReceivedAt = heardAt;
    lab.advanceTo(60_000);
    expect(lostAt).toEqual([at]);
  });

  it('dials eight members in each detection time', () => {
    isolation.linksChanged(0);
    lab.advanceTo(6_000);
    expect(dialled).toHaveLength(16);
  });

  it.each([0, 1_000])('has nothing to give up if its last member leaves at %i ms', at => {
    if (at > 0) isolation.linksChanged(0);
    learn(1, 'left', at);
    if (at === 0) isolation.linksChanged(0);
    expect(lab.context.timers.size).toBe(Number(at > 0));
    isolation.linksSilent(at);
    lab.advanceTo(60_000);
    expect([lostAt, dialled]).toEqual([[], []]);
  });

  it('that answer dials others once in each detection time', () => {
    expect([0, 2_999, 3_000].map(now => (isolation.linksSilent(now), dialled.length))).toEqual([8, 8, 16]);
  });
});
