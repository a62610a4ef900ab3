import { beforeEach, describe, expect, it } from 'vitest';
import {
  ASSIGNED_LOST_MEMBERS,
  CONSIDER_MS,
  LONG_LOST_FACTOR,
  LONG_LOST_MS,
  Reconnector,
  REDIAL_MS,
} from '../../../lib/engine/membership/reconnector.js';
import { MemberTable, TOMBSTONE_MS } from '../../../lib/engine/membership/member-table.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { EngineLab, endpointOf, idOf } from '../../support/engine/engine-lab.js';

const MINUTE = 60_000;

/** One node with a table of its own, and what it dials. */
class Node {
  readonly lab: EngineLab;
  readonly table = new MemberTable();
  readonly members: Reconnector;
  readonly dialled: { id: string; at: number }[] = [];

  constructor(seed: number, number = 0x8000) {
    this.lab = new EngineLab({ id: idOf(number), random: new SeededRandom(seed).fill });
    this.members = new Reconnector(this.lab.context, this.table, ({ id }, at) => this.dialled.push({ id, at }));
  }

  know(first: number, count: number): void {
    for (let number = first; number < first + count; number++) this.learn(number, 'up', 0);
  }

  lose(number: number, now: number): void {
    this.learn(number, 'down', now);
    this.members.lost(now);
  }

  learn(number: number, state: 'up' | 'down' | 'left', now: number, incarnation = 1): void {
    this.table.merge({ id: idOf(number), incarnation, state, endpoint: endpointOf(number), zone: 'here' }, now);
  }
}

let node: Node;

beforeEach(() => {
  node = new Node(1);
});

describe('the whole cluster', () => {
  it.each([
    [2, 1],
    [5, 1],
    [10, 3],
    [100, 1],
    [100, 10],
    [300, 30],
  ])('of %d nodes that lost %d members dials each of these once a round, and at random every 15 s', (alive, lost) => {
    const minutes = 20;
    let dials = 0;
    for (let number = 0; number < alive; number++) {
      const each = new Node(1 + number, 1 + number);
      each.know(1, number);
      each.know(2 + number, alive - 1 - number);
      for (let i = 0; i < lost; i++) each.lose(0x1000 + i, 0);
      each.lab.advanceTo(minutes * MINUTE);
      dials += each.dialled.length;
    }
    const perMember = (minutes * MINUTE) / (dials / lost);
    const expected = 1 / (1 / CONSIDER_MS + 1 / REDIAL_MS);
    expect(perMember).toBeGreaterThan(0.95 * expected);
    expect(perMember).toBeLessThan(1.05 * expected);
  });
});

describe('one node', () => {
  it('reaches every lost member through random dials', () => {
    node.know(1, 10);
    for (let i = 0; i < 5; i++) node.lose(0x100 + i, 0);
    node.lab.advanceTo(60 * MINUTE);
    const times = Array.from({ length: 5 }, (_, i) => node.dialled.filter(({ id }) => id === idOf(0x100 + i)).length);
    const expected = node.dialled.length / 5;
    for (const each of times) expect(Math.abs(each - expected)).toBeLessThan(expected / 2);
  });

  it('dials a lost member every round, whatever crashed before it or keeps crashing at one address', () => {
    for (let i = 0; i < 200; i++) node.lose(0x100 + i, 0);
    node.lose(1, 1);
    for (let i = 0; i < 20; i++) {
      node.table.merge({ id: idOf(0x10 + i), incarnation: 1, state: 'down', endpoint: endpointOf(2), zone: 'here' }, 2);
    }
    node.lab.advanceTo(MINUTE);
    expect(node.dialled.filter(({ id }) => id === idOf(1)).length).toBeGreaterThan(MINUTE / (1.25 * CONSIDER_MS));
  });

  it('dials a bounded number each round, however many it lost, and never in step', () => {
    for (let i = 0; i < 500; i++) node.lose(0x100 + i, 0);
    node.lab.advanceTo(10 * MINUTE);
    const rounds = [...new Set(node.dialled.map(({ at }) => at))];
    expect(node.dialled.length).toBeLessThan((ASSIGNED_LOST_MEMBERS + 0.6) * rounds.length);
    const gaps = rounds.slice(1).map((at, i) => at - rounds[i]!);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(0.75 * CONSIDER_MS);
    expect(Math.max(...gaps)).toBeLessThanOrEqual(1.25 * CONSIDER_MS);
    expect(new Set(gaps.map(Math.round)).size).toBeGreaterThan(100);
  });

  it('is idle and sets no timer without lost members', () => {
    node.know(1, 10);
    node.lab.advanceTo(10 * MINUTE);
    expect([node.dialled, node.lab.context.timers.size]).toEqual([[], 0]);
  });

  it('does not dial members that left', () => {
    node.know(1, 10);
    node.learn(1, 'left', 0);
    node.members.lost(0);
    node.lab.advanceTo(10 * MINUTE);
    expect([node.dialled, node.lab.context.timers.size]).toEqual([[], 0]);
  });

  it('stops when the lost one is back', () => {
    node.lose(1, 0);
    node.lab.advanceTo(MINUTE);
    const before = node.dialled.length;
    expect(before).toBeGreaterThan(0);
    node.learn(1, 'up', MINUTE, 2);
    node.lab.advanceTo(10 * MINUTE);
    expect(node.dialled.length).toBe(before);
    expect(node.lab.context.timers.size).toBe(0);
  });

  it('begins again with the next one', () => {
    node.lose(1, 0);
    node.learn(1, 'up', MINUTE, 2);
    node.lab.advanceTo(10 * MINUTE);
    node.dialled.length = 0;
    node.lose(2, 10 * MINUTE);
    node.lab.advanceTo(20 * MINUTE);
    expect(new Set(node.dialled.map(({ id }) => id))).toEqual(new Set([idOf(2)]));
  });

  it('dials members dropped during isolation until they return', () => {
    node.know(1, 3);
    const members = [...node.table.live];
    for (const member of members) {
      node.table.forget(member);
      member.changedAt = 0;
    }
    node.members.allLost(members, 0);
    node.lab.advanceTo(MINUTE);
    expect(new Set(node.dialled.map(({ id }) => id))).toEqual(new Set([1, 2, 3].map(idOf)));
    node.learn(1, 'up', MINUTE);
    node.learn(2, 'left', MINUTE);
    node.dialled.length = 0;
    node.lab.advanceTo(5 * MINUTE);
    expect(new Set(node.dialled.map(({ id }) => id))).toEqual(new Set([idOf(3)]));
    node.learn(3, 'up', 5 * MINUTE);
    node.dialled.length = 0;
    node.lab.advanceTo(10 * MINUTE);
    expect([node.dialled, node.lab.context.timers.size]).toEqual([[], 0]);
  });

  it('dials dropped members no longer than tombstones', () => {
    node.know(1, 1);
    const members = [...node.table.live];
    node.table.forget(members[0]!);
    node.members.allLost(members, 0);
    node.lab.advanceTo(2 * TOMBSTONE_MS);
    expect(node.dialled.at(-1)!.at).toBeGreaterThan(0.9 * TOMBSTONE_MS);
    expect(node.dialled.at(-1)!.at).toBeLessThan(TOMBSTONE_MS);
    expect(node.lab.context.timers.size).toBe(0);
  });

  it('expires old tombstones without further failures', () => {
    node.know(1, 5);
    node.lose(9, 0);
    node.lab.advanceTo(TOMBSTONE_MS + MINUTE);
    expect([node.table.tombstoneCount, node.table.lostCount, node.lab.context.timers.size]).toEqual([0, 0, 0]);
  });

  it('dials while the tombstone exists, but less often after an hour', () => {
    node.lose(1, 0);
    node.lab.advanceTo(3 * LONG_LOST_MS);
    const late = node.dialled.filter(({ at }) => at > 2 * LONG_LOST_MS).length;
    expect(LONG_LOST_MS / REDIAL_MS / late).toBeGreaterThan(0.7 * LONG_LOST_FACTOR);
    expect(LONG_LOST_MS / REDIAL_MS / late).toBeLessThan(1.4 * LONG_LOST_FACTOR);
  });
});
