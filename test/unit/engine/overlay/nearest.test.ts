import { describe, expect, it } from 'vitest';
import type { Member } from '../../../../lib/engine/base/member.js';
import { chooseNearest, isZoneNear, isClearlyNearer, nearSlots } from '../../../../lib/engine/overlay/nearest.js';
import { idOf } from '../../../support/engine/engine-lab.js';

/** A member whose rendezvous score falls with its number: 1 is the best. */
function member(number: number, zone = 'here', roundTripMs?: number): Member {
  return { id: idOf(number), zone, score: 1 - number / 1_000, roundTripMs };
}

const ring = member(999);

/** Numbers of those chosen for four slots, near ones first; `held` are near ones already. */
function choose(candidates: readonly Member[], held: readonly number[] = [], slots = 4): number[] {
  const chosen = chooseNearest('here', slots, [...candidates, ring], ring, new Set(held.map(idOf)));
  return chosen.map(({ id }) => Number.parseInt(id.slice(0, 8), 16));
}

/** Members from `from` up to `to`. */
function members(from: number, to: number, zone = 'here', roundTripMs?: number): Member[] {
  return Array.from({ length: to - from + 1 }, (_, i) => member(from + i, zone, roundTripMs));
}

describe('the slots of nearest', () => {
  it('are about half near ones, one at least, and never all of several', () => {
    expect([0, 1, 2, 3, 4, 8].map(nearSlots)).toEqual([0, 1, 1, 2, 2, 4]);
  });

  it('never have a feed twice, nor the predecessor on the ring', () => {
    const chosen = choose([...members(1, 3), ...members(4, 6, 'there', 5)]);
    expect(new Set(chosen).size).toBe(4);
    expect(chosen).not.toContain(999);
  });
});

describe('the far feeds', () => {
  it('stay the same while near ones are found', () => {
    const unmeasured = members(1, 20, 'here');
    const before = choose(unmeasured);
    const after = choose([...unmeasured, member(21, 'here', 1), member(22, 'here', 2)], before.slice(0, 2));
    expect(after).toEqual([21, 22, 1, 2]);
  });
});

describe('unmeasured near feeds', () => {
  it('come before measured ones of other zones', () => {
    expect(choose([...members(1, 5, 'there', 3), ...members(6, 9)]).slice(0, 2)).toEqual([6, 7]);
  });

  it('are the first in rendezvous order when the local zone is empty', () => {
    expect(choose(members(1, 9, 'there')).slice(0, 2)).toEqual([1, 2]);
  });
});

describe('near feeds that were measured', () => {
  it('precede unmeasured ones once the local zone proves not to be near', () => {
    const candidates = [...members(1, 3, 'here', 90), ...members(4, 9), ...members(10, 12, 'there', 60)];
    expect(choose(candidates).slice(0, 2)).toEqual([10, 11]);
  });
});

describe('a near feed', () => {
  const far = members(100, 110, 'there');

  it('gives way to one that is nearer by the margin, the farthest first', () => {
    const held = [member(8, 'there', 20), member(9, 'there', 30)];
    expect(choose([...held, member(1, 'there', 17), ...far], [8, 9]).slice(0, 2)).toEqual([1, 8]);
  });

  it('that turns out to be far away gives way to a measured one, though others are presumed nearer', () => {
    const held = [member(8, 'here', 80), member(9, 'here', 1)];
    expect(choose([...held, member(50, 'here', 1.1), ...members(1, 5), ...far], [8, 9]).slice(0, 2)).toEqual([9, 50]);
  });

  it('that is gone leaves its slot to the next nearest', () => {
    expect(choose([member(9, 'a', 5), member(3, 'b', 7), member(1, 'b', 9), ...far], [9, 70]).slice(0, 2)).toEqual([
      9, 3,
    ]);
  });
});

describe('clearly nearer', () => {
  it('requires margins of both a tenth and half a millisecond', () => {
    expect(isClearlyNearer(89, 100)).toBe(true);
    expect(isClearlyNearer(91, 100)).toBe(false);
    expect(isClearlyNearer(0.6, 1)).toBe(false);
    expect(isClearlyNearer(0.4, 1)).toBe(true);
  });
});

describe('a zone', () => {
  it('is near when its members are nearer than the others', () => {
    expect(isZoneNear('here', [...members(1, 5, 'here', 1), ...members(10, 15, 'there', 40)])).toBe(true);
    expect(isZoneNear('here', [...members(1, 5, 'here', 30), ...members(10, 15, 'there', 40)])).toBe(false);
  });
});
