import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { Member, type MemberState } from '../../../../lib/engine/base/member.js';
import { detectionMs } from '../../../../lib/engine/membership/failure-detector.js';
import { LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import {
  NON_PEER_EXTRA_RATIO,
  suspicionMs,
  Suspicions,
  UNCONFIRMED_FACTOR,
} from '../../../../lib/engine/membership/suspicions.js';
import { EngineLab, endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { checkSuspicions } from '../../../support/engine/invariants.js';

const LEAST = 3_000;
const MOST = UNCONFIRMED_FACTOR * LEAST;
/** With one of two confirmations, the timeout has fallen by log3(2) of its range. */
const ONE_OF_TWO = MOST - (MOST - LEAST) * (Math.log(2) / Math.log(3));

describe('the suspicion timeout, with two confirmations wanted,', () => {
  it.each([
    // Confirmations, possible confirmations, timeout.
    [0, 10, MOST],
    [1, 10, ONE_OF_TWO],
    [2, 10, LEAST],
    [9, 10, LEAST],
    [0, 2, MOST],
    [1, 2, ONE_OF_TWO],
    [2, 2, LEAST],
    // One confirmation is enough if only one is possible.
    [0, 1, MOST],
    [1, 1, LEAST],
    // The min applies if none is possible.
    [0, 0, LEAST],
    [0, -1, LEAST],
  ])('for %d of %d possible is %d ms', (confirmations, possible, ms) => {
    expect(suspicionMs(confirmations, possible, LEAST, MOST)).toBeCloseTo(ms, 6);
  });

  it('never grows with the confirmations, and never leaves its limits', async () => {
    await fc.assert(
      fc.property(fc.nat(5), fc.integer({ min: -1, max: 1_000 }), fc.nat(60_000), fc.nat(60_000), (n, others, a, b) => {
        const [least, most] = [Math.min(a, b), Math.max(a, b)];
        const ms = suspicionMs(n, others, least, most);
        expect(ms).toBeGreaterThanOrEqual(least);
        expect(ms).toBeLessThanOrEqual(most);
        expect(suspicionMs(n + 1, others, least, most)).toBeLessThanOrEqual(ms);
      }),
      { seed: 1 },
    );
  });
});

let lab: EngineLab;
let health: LocalHealth;
let suspicions: Suspicions;
let member: Member;
let liveCount: number;
/** Whether we have a session with the member. */
let isPeer: boolean;
/** When the member was heard last, as the host knows it. */
let heardAt: number;
/** Expired suspects and their expiry times. */
let expired: [id: string, at: number][];

beforeEach(() => {
  lab = new EngineLab();
  health = new LocalHealth();
  liveCount = 10;
  heardAt = -Infinity;
  isPeer = true;
  expired = [];
  suspicions = new Suspicions(lab.context, health, {
    liveCount: () => liveCount,
    isPeer: () => isPeer,
    hasReceivedSince: (_, since) => heardAt > since,
    expired: (each, now) => {
      expired.push([each.id, now]);
      become(each, 'down', now);
    },
  });
  member = new Member(idOf(1), { incarnation: 5, state: 'up', zone: 'here' }, endpointOf(1), 0);
});

/** Changes the member's record and notifies the suspicions. */
function become(
  each: Member,
  state: MemberState,
  now: number,
  suspectedBy: readonly number[] = [],
  isNewIncarnation = false,
) {
  each.state = state;
  each.suspectedBy = suspectedBy.map(idOf);
  suspicions.changed(each, isNewIncarnation, now);
}

/** Applies a `down` report as a suspicion. */
function deathTold(now: number): void {
  member.state = 'suspect';
  member.suspectedBy = [idOf(7)];
  suspicions.changed(member, false, now, true);
}

describe('a suspicion', () => {
  it('scales with the heartbeat options', () => {
    expect(detectionMs(lab.context.options.heartbeat)).toBe(LEAST);
    become(member, 'suspect', 1_000, [7]);
    expect(suspicions.size).toBe(1);
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, 1_000 + MOST]]);
    expect(suspicions.size).toBe(0);
  });

  it('with one confirmation lasts as the formula says', () => {
    become(member, 'suspect', 0, [7, 8]);
    lab.advanceTo(60_000);
    expect(expired[0]![1]).toBeCloseTo(ONE_OF_TWO, 6);
  });

  it('is over at once when the last confirmation comes after its time', () => {
    become(member, 'suspect', 0, [7]);
    lab.advanceTo(5_000);
    become(member, 'suspect', 5_000, [7, 8, 9]);
    lab.advanceTo(5_000);
    expect(expired).toEqual([[member.id, 5_000]]);
  });

  it('uses the min timeout in a two-node cluster', () => {
    liveCount = 2;
    become(member, 'suspect', 0, [7]);
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, LEAST]]);
  });

  it('restarts for a higher incarnation', () => {
    become(member, 'suspect', 0, [7, 8, 9]);
    become(member, 'suspect', 2_000, [7], true);
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, 2_000 + MOST]]);
  });
});

describe('poor local health', () => {
  it('extends a running suspicion', () => {
    become(member, 'suspect', 0, [7, 8, 9]);
    for (let i = 0; i < 3; i++) health.penalize(LEAST - 1);
    lab.advanceTo(LEAST);
    expect(expired).toEqual([]);
    lab.advanceTo(60_000);
    expect(expired.length).toBe(1);
    expect(expired[0]![1]).toBeGreaterThanOrEqual(3 * LEAST);
  });
});

describe('a member reported down', () => {
  it('gets no extra time if the suspicion is confirmed', () => {
    deathTold(0);
    become(member, 'suspect', 0, [7, 8, 9]);
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, LEAST]]);
  });

  it('gets the full timeout again if it responds', () => {
    deathTold(0);
    heardAt = 1_000;
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, (1 + NON_PEER_EXTRA_RATIO) * LEAST + MOST]]);
  });
});

describe('a member that was heard since it is suspected', () => {
  it('is not declared down, but has the whole time again: it learns of the suspicion only now', () => {
    become(member, 'suspect', 0, [7, 8, 9]);
    heardAt = 1_000;
    lab.advanceTo(LEAST);
    expect([expired, suspicions.size]).toEqual([[], 1]);
    lab.advanceTo(60_000);
    expect(expired).toEqual([[member.id, 2 * LEAST]]);
  });

  it('is declared down neither as long as it goes on being heard', () => {
    become(member, 'suspect', 0, [7, 8, 9]);
    for (let now = 0; now <= 60_000; now += 1_000) {
      heardAt = now;
      lab.advanceTo(now);
    }
    expect(expired).toEqual([]);
  });
});

describe('the check', () => {
  it('finds a suspicion without a suspect, and a suspect without a suspicion', () => {
    become(member, 'suspect', 0, [7]);
    checkSuspicions(suspicions, membersOf(member), 1);
    expect(() => checkSuspicions(suspicions, membersOf(), 0)).toThrow('not suspected');
    expect(() => checkSuspicions(suspicions, membersOf(member), 2)).toThrow('without a suspicion');
  });
});

function membersOf(...members: readonly Member[]): Map<string, Member> {
  return new Map(members.map(each => [each.id, each]));
}
