import { describe, expect, it } from 'vitest';
import { PathSelector } from '../../../../lib/engine/unicast/path-selector.js';
import { MEMBER, UnicastLab } from '../../../support/engine/unicast-lab.js';
import { pin } from '../../../support/engine/engine-lab.js';

/** A selector in that state since time 0. The relay has acknowledged frame 2, unless the state is `direct`. */
function createSelector(state = 'direct', { hasSession = true, zone = 'here' } = {}) {
  const lab = new UnicastLab();
  const member = hasSession ? lab.connect() : undefined;
  const relay = lab.link(2, { zone });
  const selector = new PathSelector(MEMBER, lab.context, lab.peers, lab);
  const cuts = [];
  lab.context.events.push = event => cuts.push(event.isCut);
  selector.reportsCut = true;
  if (state !== 'direct') selector.ackedVia(relay, 2, 0);
  if (state === 'relayed') selector.ackedDirectly(1, 0);
  return { lab, member, relay, selector, cuts };
}

function probe(selector, count, now = 0) {
  for (let i = 0; i < count; i++) selector.recordProbe(now);
}

describe('a direct path', () => {
  it('needs no probes', () => {
    const { selector } = createSelector();
    probe(selector, 1);
    expect([selector.name, selector.relay, selector.isProbeDue(1e6), selector.isContested]).toEqual([
      'direct',
      undefined,
      false,
      false,
    ]);
  });

  it('moves to a relay only if that brings the first ack of a frame', () => {
    const { selector, relay } = createSelector();
    selector.ackedDirectly(1, 0);
    selector.ackedVia(relay, 1, 0);
    selector.ackedDirectly(1, 100);
    expect(selector.name).toBe('direct');
    selector.ackedVia(relay, 2, 100);
    expect([selector.name, selector.relay, selector.isContested]).toEqual(['bypassed', relay, true]);
  });

  it('does not move for a frame that the direct path never carried', () => {
    const { selector, relay } = createSelector();
    selector.recordRelayed(5);
    selector.ackedVia(relay, 5, 0);
    expect(selector.name).toBe('direct');
    selector.ackedVia(relay, 6, 0);
    expect(selector.name).toBe('bypassed');
  });

  it('uses the expected round trip until it has a sample', () => {
    const { selector } = createSelector();
    expect(selector.roundTripMs).toBe(40);
    selector.delay.sample(7, 0);
    expect([selector.roundTripMs, selector.directDelay.usualMs]).toEqual([7, 7]);
  });
});

describe('a path through a relay', () => {
  it.each([
    [3, 100, 'direct'],
    [2, 11, 'direct'],
    [2, 11.1, 'relayed'],
    [1, 0, 'relayed'],
  ])('after a direct ack of frame %i, %d ms after the relayed ack of frame 2, is %s', (number, ms, name) => {
    const { selector } = createSelector('bypassed');
    selector.ackedDirectly(number, ms);
    expect([selector.name, selector.isContested]).toEqual([name, false]);
  });

  it('moves to another relay that is first, and measures each relay anew', () => {
    const { lab, selector, relay } = createSelector('relayed');
    const other = lab.link(3);
    selector.delay.sample(7, 0);
    selector.ackedVia(relay, 3, 0);
    selector.ackedVia(other, 3, 0);
    expect([selector.relay, selector.roundTripMs]).toEqual([relay, 7]);
    selector.ackedVia(other, 4, 0);
    expect([selector.name, selector.relay, selector.roundTripMs]).toEqual(['relayed', other, 40]);
  });

  it('gives up a relay whose session has ended', () => {
    const { lab, selector, relay } = createSelector('bypassed');
    lab.peers.remove(relay);
    expect(selector.name).toBe('direct');
  });

  it.each([
    ['bypassed', 'bypassed'],
    ['relayed', 'direct'],
  ])('that is %s is %s after the session with the member has ended', (state, name) => {
    const { lab, selector, member } = createSelector(state);
    lab.peers.remove(member);
    expect(selector.name).toBe(name);
  });

  it.each([
    ['bypassed', 0, 'direct'],
    ['bypassed', -1, 'bypassed'],
    ['relayed', 0, 'relayed'],
  ])('that is %s, after a handshake with a peer that exists since %i ms, is %s', (state, connectedAt, name) => {
    const { selector } = createSelector(state);
    selector.connected({ connectedAt });
    expect(selector.name).toBe(name);
  });

  it('starts anew after a reset', () => {
    const { lab, selector, relay } = createSelector('bypassed');
    selector.recordRelayed(2);
    selector.reset();
    expect([selector.name, lab.context.timers.deadline()]).toEqual(['direct', Infinity]);
    selector.ackedVia(relay, 1, 0);
    expect(selector.name).toBe('bypassed');
  });
});

describe('probes of the direct path', () => {
  it.each([
    ['bypassed', 0, 86],
    ['bypassed', 8_000, 1_229],
    ['bypassed', 60_000, 2_000],
    ['relayed', 0, 2_000],
  ])('of a %s path, after one at %i ms, wait %i ms', (state, at, ms) => {
    const { selector } = createSelector(state);
    expect(selector.isProbeDue(at)).toBe(true);
    selector.recordProbe(at);
    expect([selector.isProbeDue(at + ms - 1), selector.isProbeDue(at + ms)]).toEqual([false, true]);
  });

  it('make a relayed path bypassed when one stays unanswered', () => {
    const { selector } = createSelector('relayed');
    selector.recordProbe(0);
    selector.ackedDirectly(1, 50);
    selector.recordProbe(2_000);
    expect(selector.name).toBe('relayed');
    selector.recordProbe(4_000);
    expect([selector.name, selector.isProbeDue(4_085), selector.isProbeDue(4_086)]).toEqual(['bypassed', false, true]);
  });

  it('start without messages after 500 ms, and lead to a dial after a second', () => {
    const { lab, selector, member, relay } = createSelector('bypassed');
    const suspicions = [];
    pin(member.datagramSize, { suspect: (_, now) => suspicions.push(now) });
    for (const [index, now] of [849, 1_000].entries()) {
      lab.advanceTo(now);
      selector.ackedVia(relay, 3 + index, now);
    }
    lab.advanceTo(5_000);
    expect([lab.probes, suspicions, lab.dials]).toEqual([[500, 999, 1_150], [500, 999], [1_150]]);
  });

  it('are not scheduled while the direct path answers', () => {
    const { lab, selector, relay } = createSelector('relayed');
    selector.ackedVia(relay, 3, 0);
    expect(lab.context.timers.deadline()).toBe(Infinity);
  });

  it('end when the relay is given up', () => {
    const { lab, selector, relay } = createSelector('bypassed');
    lab.peers.remove(relay);
    expect(selector.relay).toBeUndefined();
    lab.advanceTo(5_000);
    expect(lab.probes).toEqual([]);
  });
});

describe('a cut path', () => {
  it.each([
    [true, 16, 3_000, [true]],
    [true, 15, 3_000, []],
    [true, 16, 2_999, []],
    [false, 0, 10_000, [true]],
    [false, 0, 9_999, []],
  ])('with a session (%s), %i probes and %i ms of silence is reported as %j', (hasSession, probes, ms, expected) => {
    const { selector, relay, cuts } = createSelector('bypassed', { hasSession });
    probe(selector, probes);
    selector.ackedVia(relay, 3, ms);
    selector.ackedVia(relay, 4, ms);
    expect([cuts, selector.isContested]).toEqual([expected, expected.length === 0]);
  });

  it.each([
    ['an ack', selector => selector.ackedDirectly(3, 11_000)],
    ['a handshake', selector => selector.connected({ connectedAt: 11_000 })],
  ])('is only dialed, until %s crosses it', (_, heal) => {
    const { lab, selector, relay, cuts } = createSelector('bypassed', { hasSession: false });
    lab.advanceTo(10_000);
    selector.ackedVia(relay, 3, 10_000);
    lab.advanceTo(11_000);
    heal(selector);
    expect([lab.probes, lab.dials, cuts]).toEqual([[500], [10_150], [true, false]]);
  });

  it('is not reported before a message of the application', () => {
    const { selector, relay, cuts } = createSelector('bypassed', { hasSession: false });
    selector.reportsCut = false;
    selector.ackedVia(relay, 3, 10_000);
    expect(cuts).toEqual([]);
  });
});

describe('a confined path', () => {
  it.each([
    ['here', 'bypassed'],
    ['there', 'bypassed'],
    ['third', 'direct'],
  ])('with a relay in the zone %j is %s', (zone, name) => {
    const { selector } = createSelector('bypassed', { zone });
    expect(selector.name).toBe('bypassed');
    selector.confine();
    expect(selector.name).toBe(name);
  });

  it('allows any zone after a lift, until the direct path answers', () => {
    const { selector } = createSelector();
    selector.confine();
    selector.liftConfinement();
    selector.confine();
    expect(selector.isConfined).toBe(false);
    selector.ackedDirectly(1, 0);
    expect(selector.isConfined).toBe(true);
  });

  it('does not result from a lift alone', () => {
    const { selector } = createSelector();
    selector.liftConfinement();
    selector.ackedDirectly(1, 0);
    expect(selector.isConfined).toBe(false);
  });
});
