import { describe, expect, it } from 'vitest';
import { LateAcks } from '../../../../lib/engine/unicast/late-acks.js';
import { PathSelector } from '../../../../lib/engine/unicast/path-selector.js';
import { Speculation } from '../../../../lib/engine/unicast/speculation.js';
import { frameOf, MEMBER, numberOf, UnicastLab } from '../../../support/engine/unicast-lab.js';
import { pin } from '../../../support/engine/engine-lab.js';

/** Link 2 is in this node's zone, and link 3 in a third. */
function createSpeculation({ hasSession = true, isLink = false, hasKeys = false, ms = 40 } = {}) {
  const lab = new UnicastLab();
  lab.roundTripMs = ms;
  if (hasKeys) lab.keepEarlyKeys();
  const member = hasSession ? lab.connect({ isSubscriber: isLink }) : undefined;
  // The session stays certain for a minute.
  if (member !== undefined) member.unicastAt = 0;
  const links = [lab.link(2), lab.link(3, { zone: 'third' })];
  const selector = new PathSelector(MEMBER, lab.context, lab.peers, lab);
  const lateAcks = new LateAcks();
  const speculation = new Speculation(MEMBER, lab.context, lab.peers, lab, selector, lateAcks);
  const searches = [];
  pin(speculation.search, { send: (occasion, _, peers) => searches.push({ ...occasion, links: peers.map(numberOf) }) });
  /** The search that a frame makes. */
  const send = (now = 0, isPrompt = true) => {
    speculation.sendCopies(frameOf(100, isPrompt), now);
    return searches.pop();
  };
  const bypass = () => selector.ackedVia(links[0], 2, 0);
  const cold = now => {
    speculation.planCold(now);
    return send(now)?.name === 'cold';
  };
  return { lab, links, selector, lateAcks, speculation, send, bypass, cold };
}

const PRESSURES = [
  ['congestion', ({ lateAcks }) => [lateAcks.recordQueue(0), lateAcks.recordLoss(0)]],
  ['an overload of this node', ({ lab }) => pin(lab.context.overload, { isBehind: () => true })],
  ['a rising round trip', ({ selector }) => [40, 80].map(ms => selector.delay.sample(ms, 0))],
];

describe('a planned search', () => {
  it('is made by one frame, unless it is canceled', () => {
    const { speculation, send } = createSpeculation({ hasSession: false });
    speculation.planCold(0);
    expect([speculation.isSearching, send(), send()]).toEqual([true, { name: 'cold', links: [2, 3] }, undefined]);
    speculation.planCold(0);
    speculation.cancelSearch();
    expect(speculation.isSearching).toBe(false);
  });

  it('needs a link', () => {
    const { lab, links, speculation } = createSpeculation({ hasSession: false });
    for (const link of links) lab.peers.remove(link);
    speculation.planCold(0);
    expect(speculation.isSearching).toBe(false);
  });

  it('avoids a third zone if the stream was confined since the plan', () => {
    const { selector, speculation, send } = createSpeculation({ hasSession: false });
    speculation.planCold(0);
    selector.confine();
    expect(send().links).toEqual([2]);
  });

  it('skips the relay that carries the stream', () => {
    const { speculation, send, bypass } = createSpeculation();
    bypass();
    speculation.planAfterTimeout(1, 100, false, 0);
    expect(send().links).toEqual([3]);
  });
});

describe('a cold event', () => {
  it.each([
    [{ hasSession: false, ms: 10.1 }, 0, true],
    [{ hasSession: false, ms: 10 }, 0, false],
    [{ hasSession: false, hasKeys: true }, 0, false],
    [{}, 15_000, false],
    [{ hasKeys: true }, 15_001, true],
    [{ isLink: true }, 15_001, false],
  ])('with %j after %i idle ms searches: %s', (options, now, isSearching) => {
    expect(createSpeculation(options).cold(now)).toBe(isSearching);
  });

  it('does not search while a relay carries the stream', () => {
    const { bypass, cold } = createSpeculation({ hasSession: false });
    bypass();
    expect(cold(0)).toBe(false);
  });

  it('searches once until an ack or a timeout', () => {
    const { speculation, cold } = createSpeculation();
    expect([cold(20_000), cold(20_001)]).toEqual([true, false]);
    speculation.planAfterTimeout(1, 10, false, 20_010);
    expect(cold(20_010)).toBe(true);
  });

  it('does not search after an idle time that the direct path has survived, until a relay is first', () => {
    const { speculation, cold } = createSpeculation();
    cold(20_000);
    speculation.recordAck(false);
    speculation.recordAck(false);
    expect([cold(22_000), cold(22_001)]).toEqual([false, true]);
    speculation.recordAck(true);
    expect([cold(15_000), cold(15_001)]).toEqual([false, true]);
  });
});

describe('early data', () => {
  it.each([
    [{ ms: 1.6 }, 1_376, 1],
    [{ ms: 1.5 }, 1_376, 0],
    [{}, 1_375, 0],
    [{ hasKeys: false }, 1_376, 0],
    [{ hasSession: true }, 1_376, 0],
  ])('with %j and a budget of %i bytes is sent %i times', (options, bytes, count) => {
    const { lab, send } = createSpeculation({ hasSession: false, hasKeys: true, ...options });
    lab.spendDownTo(bytes);
    send();
    send();
    expect(lab.sent.early).toHaveLength(count);
  });
});

/** Sends so many messages of one frame each. Returns how many went as early data, and on the zone route. */
function sendAhead({ lab, speculation, send }, count: number) {
  for (let i = 0; i < count; i++) {
    speculation.planAhead(0);
    send();
  }
  return [lab.sent.early.splice(0).length, lab.sent.zoneRoute.splice(0).length];
}

describe('ahead of a handshake', () => {
  it.each([
    [{ ms: 10.1 }, 10],
    [{ ms: 10 }, 0],
    [{ hasSession: true }, 0],
    [{ hasKeys: true }, 0],
  ])('with %j, the zone route takes %i frames', (options, count) => {
    expect(sendAhead(createSpeculation({ hasSession: false, ...options }), 12)[1]).toBe(count);
  });

  it.each([
    [true, [1, 0]],
    [false, [0, 1]],
  ])('with early keys %s, an empty budget lets one frame leave for each handshake', (hasKeys, sent) => {
    const created = createSpeculation({ hasSession: false, hasKeys });
    created.lab.spendDownTo(0);
    expect([sendAhead(created, 3), sendAhead(created, 3)]).toEqual([sent, [0, 0]]);
    created.speculation.connected();
    expect(sendAhead(created, 3)).toEqual(sent);
  });

  it.each(PRESSURES)('no frame takes the zone route during %s', (_, press) => {
    const created = createSpeculation({ hasSession: false });
    press(created);
    expect(sendAhead(created, 3)).toEqual([0, 0]);
  });
});

describe('a shortcut', () => {
  it.each([
    ['on a far path', 40, () => undefined, 'shortcut'],
    ['not on a near path', 10, () => undefined, undefined],
    ['not without a sample', undefined, () => undefined, undefined],
    ['not while the direct path may win the stream back', 40, ({ bypass }) => bypass(), undefined],
    ['not in place of another search', 40, ({ speculation }) => speculation.planCold(20_000), 'cold'],
    ...PRESSURES.map(([name, press]) => [`not during ${name}`, 40, press, undefined]),
  ])('is sought %s', (_, ms, prepare, name) => {
    const created = createSpeculation();
    prepare(created);
    if (ms !== undefined && !created.selector.delay.isRising) created.selector.delay.sample(ms, 0);
    created.speculation.planShortcut(0);
    expect(created.send()?.name).toBe(name);
  });
});

describe('an overdue ack', () => {
  it.each([
    [1.5, true, true],
    [1.6, true, false],
    [1.5, false, false],
  ])('on a path of %d ms, with random loss %s, has a free copy: %s', (ms, hasLoss, hasFreeCopy) => {
    const { lateAcks, speculation, send } = createSpeculation({ ms });
    if (hasLoss) lateAcks.recordLoss(0);
    speculation.planAfterTimeout(2, 10, true, 0);
    expect(send()).toMatchObject({ name: 'overdue', hasFreeCopy });
  });

  it.each([
    [1, 99, true, undefined],
    [2, 99, false, undefined],
    [2, 99, true, 'overdue'],
    [1, 100, false, 'silence'],
  ])('at timeout %i, after %i ms, if urgent (%s), starts the search %s', (count, ms, isUrgent, name) => {
    const { speculation, send } = createSpeculation();
    speculation.planAfterTimeout(count, ms, isUrgent, 0);
    expect(send()?.name).toBe(name);
  });

  it.each([
    [999, false, false],
    [1_000, false, true],
    [100, true, true],
  ])('after %i ms, on a lossy path (%s), gets a free copy: %s', (ms, isLossy, hasFreeCopy) => {
    const { speculation, lateAcks, send } = createSpeculation();
    if (isLossy) lateAcks.recordLoss(0);
    speculation.planAfterTimeout(1, ms, false, 0);
    expect(send()).toMatchObject({ name: 'silence', hasFreeCopy });
  });

  it.each([
    ['a pause of 160 ms', ({ lateAcks }) => lateAcks.recordPause(160, 0), 200],
    ...PRESSURES.map(row => [...row, 1_000]),
  ])('starts a search later after %s', (_, prepare, ms) => {
    const created = createSpeculation();
    prepare(created);
    created.speculation.planAfterTimeout(2, ms - 1, true, 0);
    expect(created.speculation.isSearching).toBe(false);
    created.speculation.planAfterTimeout(2, ms, true, 0);
    expect(created.speculation.isSearching).toBe(true);
  });

  it('starts no search that is not due', () => {
    const { speculation } = createSpeculation();
    pin(speculation.search, { isSilenceDue: () => false });
    speculation.planAfterTimeout(1, 100, true, 0);
    expect(speculation.isSearching).toBe(false);
  });

  it.each([
    [999, [2]],
    [1_000, [2, 3]],
  ])('of a confined stream after %i ms takes the links %j', (ms, links) => {
    const { selector, speculation, send } = createSpeculation();
    selector.confine();
    speculation.planAfterTimeout(1, ms, false, 0);
    expect(send().links).toEqual(links);
  });
});

describe('after a random loss', () => {
  it.each([
    [1.6, 7_999, true, 'loss'],
    [1.5, 0, true, undefined],
    [40, 8_000, true, undefined],
    [40, 0, false, undefined],
  ])('on a path of %d ms, %i ms later, a frame that is prompt (%s) makes the search %s', (ms, now, isPrompt, name) => {
    const { lateAcks, send } = createSpeculation({ ms });
    lateAcks.recordLoss(0);
    expect(send(now, isPrompt)?.name).toBe(name);
  });

  it.each([['a bypass', ({ bypass }) => bypass()], ...PRESSURES])('no frame is raced during %s', (_, prepare) => {
    const created = createSpeculation();
    created.lateAcks.recordLoss(0);
    prepare(created);
    expect(created.send()).toBeUndefined();
  });
});

describe('a probe', () => {
  it('for a tail loss is charged to the budget', () => {
    const { lab, speculation } = createSpeculation();
    lab.spendDownTo(300);
    expect([speculation.payLossProbe(100, 0), speculation.payLossProbe(100, 0)]).toEqual([true, false]);
  });

  it.each(PRESSURES)('for a tail loss is not sent during %s', (_, press) => {
    const created = createSpeculation();
    press(created);
    expect(created.speculation.payLossProbe(100, 0)).toBe(false);
  });

  it('of the direct path is sent when it is due and paid for', () => {
    const { lab, speculation, bypass } = createSpeculation();
    bypass();
    lab.spendDownTo(600);
    expect([401, 100, 100].map(bytes => speculation.payDirectProbe(bytes, 0))).toEqual([false, true, false]);
  });
});

it.each([
  [true, false],
  [false, true],
])('with probation %s, a probe of the direct path may use the reserve: %s', (isOnProbation, isPaid) => {
  const { lab, selector, speculation, bypass } = createSpeculation();
  bypass();
  pin(selector, { isOnProbation: isOnProbation });
  lab.spendDownTo(8_192);
  expect(speculation.payDirectProbe(100, 0)).toBe(isPaid);
});
