import { beforeEach, expect, it } from 'vitest';
import { LateJoin } from '../../../../lib/runtime/members/late-join.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

let clock, lateJoin, reports;

beforeEach(() => {
  clock = new VirtualNetwork();
  clock.advance(100_000);
  reports = [];
  lateJoin = new LateJoin(clock, {
    uptimeOf: member => member.uptimeMs,
    isTool: member => member.isTool,
    onLate: apartMs => reports.push(apartMs),
  });
});

function joinAfter(ms, ...members) {
  clock.advance(ms);
  lateJoin.joined(members, clock.now());
}

it.each([
  [5_000, [60_000], []],
  [5_001, [60_000], [5_001]],
  [60_000, [5_000], []],
  [60_000, [6_000, 9_000, 7_000], [9_000]],
])('a join after %i ms, with instances that have run for %j ms, is late by %j ms', (ms, uptimes, expected) => {
  joinAfter(ms, ...uptimes.map(uptimeMs => ({ uptimeMs })));
  clock.advance(500);
  expect(reports).toEqual(expected);
});

it('a member has half a second to turn out a tool, and a later instance still counts', () => {
  const visitor = { uptimeMs: 60_000 };
  joinAfter(20_000, visitor);
  clock.advance(499);
  visitor.isTool = true;
  clock.advance(9_501);
  // A member that has gone is no longer known as a tool.
  visitor.isTool = false;
  lateJoin.memberSeen({ uptimeMs: 18_000 });
  clock.advance(500);
  expect(reports).toEqual([8_000]);
});

it('a late join is reported once', () => {
  for (const ms of [6_000, 1_000]) joinAfter(ms, { uptimeMs: 60_000 });
  clock.advance(500);
  expect(reports).toEqual([6_000]);
});
