import { beforeEach, describe, expect, it } from 'vitest';
import { EngineContext } from '../../../../lib/engine/context/engine-context.js';
import { PressureLevel } from '../../../../lib/engine/index.js';

let pressure;
let ownDelay;
let memberDelays;
let overload;
let readAt;

beforeEach(() => {
  ({ pressure, ownDelay, memberDelays, overload } = new EngineContext({ id: 'self' }));
  readAt = 0;
  ownDelay.recordInput(0);
});

const wake = (count, lateMs) => Array.from({ length: count }, () => ownDelay.woke(lateMs, 0, 0));

it('one stall raises the level for half a second', () => {
  overload.woke(100, 0);
  expect([pressure.level(499), pressure.level(500)]).toEqual([PressureLevel.stalled, PressureLevel.none]);
});

describe('a node is starved', () => {
  it('while its timers keep firing late', () => {
    wake(10, 100);
    expect(ownDelay.isStarved).toBe(true);
    wake(20, 1);
    expect(ownDelay.isStarved).toBe(false);
  });

  it('neither by one long stall, nor by a short one before every fourth timer', () => {
    wake(1, 60_000);
    expect(ownDelay.isStarved).toBe(false);
    for (let i = 1; i <= 80; i++) wake(1, i % 4 === 0 ? 60 : 1);
    expect(ownDelay.isStarved).toBe(false);
  });
});

function readUntil(now) {
  for (; readAt < now; readAt += 100) ownDelay.recordInput(readAt);
  ownDelay.recordInput(now);
}

function answer(sentAt, now) {
  readUntil(now);
  ownDelay.recordAnswer(sentAt, 0, now);
}

const stateAt = (now, id = 'a') => ({
  retryMs: Math.round(pressure.retryMs(id, now)),
  excusedMs: pressure.deadline('silence', id, 0, now),
  isCalm: pressure.isCalm(id, now),
});
const HEALTHY = { retryMs: 0, excusedMs: 0, isCalm: true };

it('slow answers change nothing on a node that has enough CPU', () => {
  answer(0, 5_000);
  ownDelay.recordTimeout('a', 1_000);
  expect([stateAt(5_000), ownDelay.seconds]).toEqual([HEALTHY, 0]);
});

describe('a starved node', () => {
  beforeEach(() => void wake(200, 50));

  it.each([
    [10, { retryMs: 200, excusedMs: 0, isCalm: true }, 0],
    [700, { retryMs: 1_400, excusedMs: 0, isCalm: true }, 0],
    [800, { retryMs: 1_600, excusedMs: 1_600, isCalm: false }, 2],
    [90_000, { retryMs: 10_000, excusedMs: 120_000, isCalm: false }, 120],
  ])('whose answers take %i ms has %j, and announces %i s', (ms, state, seconds) => {
    answer(0, ms);
    expect([stateAt(ms), ownDelay.seconds]).toEqual([state, seconds]);
  });

  it('forgets a long wait at the first quick answer', () => {
    answer(0, 20_000);
    answer(20_000, 20_000);
    expect(stateAt(20_000).retryMs).toBe(1_500);
  });

  it('is not swamped by a freeze, which leaves a gap in its input', () => {
    ownDelay.recordInput(10_000);
    ownDelay.recordAnswer(1, 0, 10_000);
    expect(stateAt(10_000)).toEqual({ ...HEALTHY, retryMs: 200 });
  });

  it('is not swamped by long turns, unless they leave input unread', () => {
    wake(5, 900);
    answer(0, 900);
    expect([stateAt(900), ownDelay.seconds]).toEqual([{ ...HEALTHY, retryMs: 1_800 }, 0]);
    ownDelay.woke(900, 900, 900);
    expect(ownDelay.seconds).toBe(2);
  });

  it.each([
    [['a', 'a', 'b'], 1_000, 0],
    [['a', 'b', 'c'], 4_000, 4],
  ])('whose frames to %j time out retries after %i ms, and announces %i s', (ids, retryMs, seconds) => {
    readUntil(2_001);
    for (const id of ids) ownDelay.recordTimeout(id, 1);
    expect([stateAt(2_001).retryMs, ownDelay.seconds]).toEqual([retryMs, seconds]);
  });

  it.each([
    [3_000, 3_000],
    [90_000, 60_000],
  ])('that was swamped for %i ms announces a second for %i ms after a quick answer', (swampedMs, holdMs) => {
    const endAt = swampedMs + 1_000;
    for (let now = 1_000; now <= endAt; now += 1_000) answer(now - 1_000, now);
    answer(endAt, endAt);
    readUntil(endAt + holdMs - 1);
    expect(ownDelay.seconds).toBe(1);
    readUntil(endAt + holdMs);
    expect(ownDelay.seconds).toBe(0);
  });

  it('does not count the time between two short shortages as swamped', () => {
    answer(0, 1_000);
    answer(1_000, 1_000);
    for (let now = 41_000; now <= 43_000; now += 1_000) answer(now - 1_000, now);
    answer(43_000, 43_000);
    expect(ownDelay.seconds).toBe(1);
    readUntil(45_000);
    expect(ownDelay.seconds).toBe(0);
  });

  it('is not swamped by a short stall that no timer has reported yet', () => {
    ownDelay.recordInput(1_700);
    ownDelay.recordAnswer(1, 0, 1_700);
    expect(stateAt(1_700)).toMatchObject({ excusedMs: 0, isCalm: true });
  });

  it('spares a member relayed copies only while some member is swamped', () => {
    answer(0, 4_000);
    expect(pressure.deadline('relay', 'a', 0, 4_000)).toBe(0);
    memberDelays.record('b', 2, 4_000);
    expect(pressure.deadline('relay', 'a', 0, 4_000)).toBe(8_000);
    memberDelays.record('b', 0, 4_000);
    expect(pressure.deadline('relay', 'a', 0, 4_000)).toBe(0);
  });

  it.each([
    [700, 'starved', 'starved'],
    [4_900, 'swamped', 'swamped'],
    [5_000, 'swamped', 'severe'],
  ])('whose answers take %i ms has the level %s, and beside a swamped member %s', (ms, alone, beside) => {
    answer(0, ms);
    expect(pressure.level(ms)).toBe(PressureLevel[alone]);
    memberDelays.record('b', 2, ms);
    expect(pressure.level(ms)).toBe(PressureLevel[beside]);
  });

  it('has a severe shortage for a minute after its input was last overdue', () => {
    answer(0, 5_000);
    answer(5_000, 5_000);
    const severeAt = [];
    for (let now = 6_000; now <= 70_000; now += 1_000) {
      answer(now - 1_000, now);
      memberDelays.record('b', 2, now);
      if (pressure.level(now) === PressureLevel.severe) severeAt.push(now);
    }
    expect([severeAt.length, severeAt.at(-1), pressure.level(70_000)]).toEqual([59, 64_000, PressureLevel.swamped]);
  });

  it('excuses nothing of a member whose process has ended, until that member announces itself again', () => {
    answer(0, 4_000);
    memberDelays.recordEnd('a', 4_000);
    expect([stateAt(4_000).excusedMs, stateAt(4_000, 'b').excusedMs]).toEqual([0, 8_000]);
    memberDelays.record('a', 0, 4_000);
    expect(stateAt(4_000).excusedMs).toBe(8_000);
  });

  it('ignores a member that others have overtaken', () => {
    answer(9_990, 10_000);
    ownDelay.recordTimeout('a', 0);
    answer(0, 10_000);
    expect(stateAt(10_000)).toEqual({ ...HEALTHY, retryMs: 200 });
  });

  it('backs off until a frame from after the timeout is answered', () => {
    readUntil(700);
    ownDelay.recordTimeout('a', 100);
    ownDelay.recordAnswer(50, 650, 700);
    expect(stateAt(700).retryMs).toBe(1_000);
    answer(700, 710);
    expect(stateAt(710).retryMs).toBe(200);
  });

  it('stops excusing silence when it hears nobody', () => {
    answer(0, 4_000);
    ownDelay.recordTimeout('a', 4_000);
    ownDelay.woke(50, 0, 8_000);
    expect([8_000, 18_000].map(now => stateAt(now).excusedMs)).toEqual([4_000, 0]);
    expect(stateAt(8_000).retryMs).toBe(200);
  });

  it('that has CPU again is as usual after 5 s, and is calm after a minute', () => {
    answer(0, 1_000);
    wake(20, 0);
    expect(stateAt(1_000).retryMs).toBe(2_000);
    ownDelay.woke(0, 0, 5_000);
    expect(stateAt(5_000).retryMs).toBe(0);
    expect([stateAt(60_000), stateAt(61_000)]).toEqual([{ ...HEALTHY, isCalm: false }, HEALTHY]);
  });
});

describe("a member's announcement", () => {
  beforeEach(() => memberDelays.record('a', 3, 0));

  it('concerns only that member, and expires', () => {
    expect(stateAt(19_000)).toEqual({ retryMs: 3_000, excusedMs: 3_000, isCalm: false });
    expect([stateAt(0, 'b'), stateAt(20_000), stateAt(80_000)]).toEqual([
      HEALTHY,
      { ...HEALTHY, isCalm: false },
      HEALTHY,
    ]);
  });

  it('ends with the next one, also for frames that left before it', () => {
    memberDelays.record('a', 0, 1);
    expect(stateAt(0)).toEqual({ ...HEALTHY, isCalm: false });
  });

  it('postpones a verdict, which is reviewed each second', () => {
    expect([0, 5_000, 7_500, 9_000].map(now => pressure.reviewAt('a', 5_000, now))).toEqual([
      5_000, 6_000, 8_000, 8_000,
    ]);
  });
});
