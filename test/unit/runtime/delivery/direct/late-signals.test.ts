import { beforeEach, describe, expect, it } from 'vitest';
import { PressureLevel } from '../../../../../lib/engine/context/pressure.js';
import { LateSignals } from '../../../../../lib/runtime/delivery/direct/late-signals.js';
import { override } from '../../../../support/nodes/wired-node.js';
import { Lab } from '../../node-lab.js';

/** A listener that lacks one event from each second since the time 0. The sequence of an event is its second + 1. */
let engine, other, world, listener, host, signals, sent;
beforeEach(() => {
  world = { queued: 0, rate: 0, isCalm: true, canGossip: true, announcedMs: 0, level: 0 };
  sent = [];
  const lab = new Lab();
  ({ engine } = lab);
  other = lab.add(null);
  const member = { id: other.id, silentSince: Infinity };
  listener = {
    member,
    lane: { last: 99 },
    backlog: {
      oldest: { at: 0 },
      confirmed: 0,
      lastUntil: at => Math.floor(Math.min(at, world.lastAt ?? at) / 1_000) + 1,
    },
    isOwedAnything: true,
    isCalm: () => world.isCalm,
    isUnreachable: (ms, now) => member.isDown || now - member.silentSince >= ms,
    rateAt: () => world.rate,
    lastOwedUpTo: last => [last],
    sendWarning: (overdue, last) => sent.push(overdue === 0 ? `forewarning ${last}` : `warning ${overdue}-${last}`),
  };
  override(engine.pressure, { announcedMs: () => world.announcedMs, level: () => world.level });
  override(engine.unicast, { queuedFor: () => world.queued });
  host = {
    parts: { engine },
    canGossip: () => world.canGossip,
    reminders: {
      addForewarning: (_, [last]) => sent.push(`gossiped forewarning ${last}`),
      addWarning: () => sent.push('gossiped warning'),
    },
  };
  signals = new LateSignals(listener, host);
});

function review(now) {
  signals.review(now);
  return sent.splice(0);
}
function arrange({ silentSince = Infinity, isDown, isVisitor, usesNotices, isForService, isGossipPaused, ...rest }) {
  Object.assign(listener.member, { silentSince, isDown, isVisitor });
  Object.assign(listener, { usesNotices, isOwedAnything: rest.isOwedAnything ?? true });
  listener.backlog.isForService = isForService;
  host.reminders.isPaused = isGossipPaused;
  Object.assign(world, rest);
  engine.pressure.congestedAt = rest.congestedAt ?? 0;
  other.path = 'silent';
  other.heardAt = rest.heardAt ?? 0;
  if (rest.hasNoSession) other.become('down');
}
const FULL = { queued: 32_769 };
const CONGESTED = { isCalm: false, silentSince: 0 };

describe('a review', () => {
  it.each([
    [3_999, {}, []],
    [4_000, {}, ['forewarning 1']],
    [4_000, { announcedMs: 1 }, []],
    [4_000, { usesNotices: true }, []],
    [4_000, FULL, ['gossiped forewarning 1', 'forewarning 1']],
    [4_000, { queued: 32_768 }, ['forewarning 1']],
    [4_000, { ...FULL, rate: 32_768 }, ['forewarning 1']],
    [4_000, { ...FULL, isVisitor: true }, ['forewarning 1']],
    [4_000, { ...FULL, isGossipPaused: true }, ['forewarning 1']],
    [4_000, { ...FULL, ...CONGESTED }, ['gossiped forewarning 1']],
    [8_999, { queued: 1 }, ['forewarning 5']],
    [9_000, {}, ['warning 5-99']],
    [9_000, { queued: 1 }, ['gossiped warning', 'warning 5-99']],
    [9_000, { queued: 1, usesNotices: true }, ['warning 5-99']],
    [9_000, { queued: 1, isGossipPaused: true }, ['warning 5-99']],
    [9_000, { silentSince: 8_001 }, ['warning 5-99']],
    [9_000, { silentSince: 8_000 }, []],
    [9_000, { ...CONGESTED, heardAt: 4_000, congestedAt: 4_000 }, []],
    [9_000, { ...CONGESTED, hasNoSession: true, heardAt: 9_000 }, []],
    [9_000, { ...CONGESTED, heardAt: 4_001 }, ['warning 5-99']],
    [9_000, { ...CONGESTED, congestedAt: 4_001 }, ['warning 5-99']],
    [9_000, { ...CONGESTED, silentSince: 4_001 }, ['warning 5-99']],
  ])('at %i ms with %j sends %j', (now, state, expected) => {
    arrange(state);
    expect(review(now)).toEqual(expected);
  });

  it('warns every 4 s, and forewarns in between unless it gossips a warning', () => {
    expect([9_000, 12_999, 13_000].map(review)).toEqual([['warning 5-99'], ['forewarning 9'], ['warning 9-99']]);
    world.queued = 1;
    expect(review(14_000)).toEqual(['gossiped warning']);
  });

  it('calls nothing late for 9 s after a cut', () => {
    arrange({ silentSince: 0 });
    review(10_000);
    arrange({ queued: 1 });
    expect([signals.takeGossipedWarning(18_999), review(18_999)]).toEqual([undefined, ['forewarning 15']]);
    expect(review(19_000)).toContain('warning 15-99');
  });

  it('gossips no further forewarning until the last one is confirmed', () => {
    arrange(FULL);
    review(4_000);
    expect(review(5_000)).toEqual(['forewarning 2']);
    listener.backlog.confirmed = 1;
    expect(review(6_000)).toEqual(['gossiped forewarning 3', 'forewarning 3']);
  });
});

describe('a gossiped warning', () => {
  it.each([
    [4_999, FULL, undefined],
    [5_000, {}, undefined],
    [5_000, FULL, { overdue: [1], nextOverdue: [5] }],
  ])('at %i ms with %j names %j', (now, state, expected) => {
    arrange(state);
    expect(signals.takeGossipedWarning(now)).toEqual(expected);
  });

  it.each([
    [18_999, 0, false],
    [19_000, 0, true],
    [10_000, 9, true],
  ])('from 9 s is repeated at %i ms, with %i events confirmed: %s', (now, confirmed, isRepeated) => {
    arrange(FULL);
    signals.takeGossipedWarning(9_000);
    listener.backlog.confirmed = confirmed;
    expect(review(now).includes('gossiped warning')).toBe(isRepeated);
  });

  it.each([8_000, 8_999])('replaces the forewarning of its events at %i ms', now => {
    arrange(FULL);
    signals.takeGossipedWarning(5_000);
    expect(review(now)).toEqual([]);
  });

  it('replaces the gossiped forewarning of later events', () => {
    arrange(FULL);
    signals.takeGossipedWarning(9_000);
    review(12_000);
    expect(review(13_000)).toEqual(['forewarning 10']);
  });

  it.each([
    [18_999, {}, false],
    [19_000, {}, true],
    [19_000, { isCalm: false, lastAt: 8_000 }, false],
  ])('from 9 s leaves a reminder necessary at %i ms with %j: %s', (now, state, isNeeded) => {
    arrange({ ...FULL, silentSince: 0, ...state });
    signals.takeGossipedWarning(9_000);
    expect(signals.needsReminder(now)).toBe(isNeeded);
  });

  it('replaces no reminder once it is confirmed, or after a cut', () => {
    arrange({ ...FULL, silentSince: 0 });
    signals.takeGossipedWarning(9_000);
    listener.backlog.confirmed = 9;
    expect(signals.needsReminder(10_000)).toBe(true);
    listener.backlog.confirmed = 0;
    signals.beginGrace(10_000);
    expect(signals.needsReminder(10_000)).toBe(true);
  });
});

describe('a reminder', () => {
  const SWAMPED = { hasNoSession: true, level: PressureLevel.swamped };
  it.each([
    [4_000, {}, false],
    [4_000, { silentSince: 0 }, true],
    [4_000, { silentSince: 1 }, false],
    [4_000, { silentSince: 0, announcedMs: 1 }, false],
    [4_000, { silentSince: 0, isVisitor: true }, false],
    [4_000, { silentSince: 0, isOwedAnything: false }, false],
    [4_000, { silentSince: 0, isGossipPaused: true }, false],
    [4_000, { silentSince: 0, canGossip: false }, false],
    [4_000, { silentSince: 0, usesNotices: true }, false],
    [4_000, { silentSince: 0, usesNotices: true, isForService: true }, true],
    [4_000, { ...CONGESTED, usesNotices: true, canGossip: false }, true],
    [4_000, { isCalm: false, silentSince: 3_000 }, true],
    [4_000, { isCalm: false, silentSince: 3_001 }, false],
    [3_999, { isCalm: false, silentSince: 1_000 }, false],
    [6_000, { isCalm: false, silentSince: 4_001 }, false],
    [0, { isDown: true, isGossipPaused: true }, true],
    [0, { isDown: true, isForService: true }, false],
    [0, { isDown: true, canGossip: false }, false],
    [4_000, SWAMPED, true],
    [3_999, SWAMPED, false],
    [4_000, { ...SWAMPED, level: PressureLevel.starved }, false],
    [4_000, { ...SWAMPED, hasNoSession: false }, false],
  ])('at %i ms with %j is needed: %s', (now, state, isNeeded) => {
    arrange(state);
    expect(signals.needsReminder(now)).toBe(isNeeded);
  });

  it('does not come early after a gossiped forewarning', () => {
    arrange({ ...FULL, isCalm: false, silentSince: 3_000 });
    review(4_000);
    expect([6_999, 7_000].map(now => signals.needsReminder(now))).toEqual([false, true]);
  });
});
