import { describe, expect, it } from 'vitest';
import { Route } from '../../../../lib/engine/unicast/route.js';
import { MEMBER, UnicastLab } from '../../../support/engine/unicast-lab.js';

/** A route in that state since time 0. The relay has acknowledged frame 2, unless the state is `direct`. */
function createRoute(state = 'direct', { hasSession = true, zone = 'here' } = {}) {
  const lab = new UnicastLab();
  const member = hasSession ? lab.connect() : undefined;
  const relay = lab.link(2, { zone });
  const route = new Route(MEMBER, lab.context, lab.peers, lab);
  const cuts = [];
  lab.context.events.push = event => cuts.push(event.isCut);
  route.reportsCut = true;
  if (state !== 'direct') route.ackedVia(relay, 2, 0);
  if (state === 'relayed') route.ackedDirectly(1, 0);
  return { lab, member, relay, route, cuts };
}

function probe(route, count, now = 0) {
  for (let i = 0; i < count; i++) route.recordProbe(now);
}

describe('a direct route', () => {
  it('needs no probes', () => {
    const { route } = createRoute();
    probe(route, 1);
    expect([route.name, route.relay, route.isProbeDue(1e6), route.isUnsettled]).toEqual([
      'direct',
      undefined,
      false,
      false,
    ]);
  });

  it('moves to a relay only if that brings the first ack of a frame', () => {
    const { route, relay } = createRoute();
    route.ackedDirectly(1, 0);
    route.ackedVia(relay, 1, 0);
    route.ackedDirectly(1, 100);
    expect(route.name).toBe('direct');
    route.ackedVia(relay, 2, 100);
    expect([route.name, route.relay, route.isUnsettled]).toEqual(['bypassed', relay, true]);
  });

  it('does not move for a frame that the direct path never carried', () => {
    const { route, relay } = createRoute();
    route.recordRelayed(5);
    route.ackedVia(relay, 5, 0);
    expect(route.name).toBe('direct');
    route.ackedVia(relay, 6, 0);
    expect(route.name).toBe('bypassed');
  });

  it('uses the expected round trip until it has a sample', () => {
    const { route } = createRoute();
    expect(route.roundTripMs).toBe(40);
    route.delay.sample(7, 0);
    expect([route.roundTripMs, route.directDelay.usualMs]).toEqual([7, 7]);
  });
});

describe('a route through a relay', () => {
  it.each([
    [3, 100, 'direct'],
    [2, 11, 'direct'],
    [2, 11.1, 'relayed'],
    [1, 0, 'relayed'],
  ])('after a direct ack of frame %i, %d ms after the relayed ack of frame 2, is %s', (number, ms, name) => {
    const { route } = createRoute('bypassed');
    route.ackedDirectly(number, ms);
    expect([route.name, route.isUnsettled]).toEqual([name, false]);
  });

  it('moves to another relay that is first, and measures each relay anew', () => {
    const { lab, route, relay } = createRoute('relayed');
    const other = lab.link(3);
    route.delay.sample(7, 0);
    route.ackedVia(relay, 3, 0);
    route.ackedVia(other, 3, 0);
    expect([route.relay, route.roundTripMs]).toEqual([relay, 7]);
    route.ackedVia(other, 4, 0);
    expect([route.name, route.relay, route.roundTripMs]).toEqual(['relayed', other, 40]);
  });

  it('gives up a relay whose session has ended', () => {
    const { lab, route, relay } = createRoute('bypassed');
    lab.peers.remove(relay);
    expect(route.name).toBe('direct');
  });

  it.each([
    ['bypassed', 'bypassed'],
    ['relayed', 'direct'],
  ])('that is %s is %s after the session with the member has ended', (state, name) => {
    const { lab, route, member } = createRoute(state);
    lab.peers.remove(member);
    expect(route.name).toBe(name);
  });

  it.each([
    ['bypassed', 0, 'direct'],
    ['bypassed', -1, 'bypassed'],
    ['relayed', 0, 'relayed'],
  ])('that is %s, after a handshake with a peer that exists since %i ms, is %s', (state, connectedAt, name) => {
    const { route } = createRoute(state);
    route.connected({ connectedAt });
    expect(route.name).toBe(name);
  });

  it('starts anew after a reset', () => {
    const { lab, route, relay } = createRoute('bypassed');
    route.recordRelayed(2);
    route.reset();
    expect([route.name, lab.context.timers.deadline()]).toEqual(['direct', Infinity]);
    route.ackedVia(relay, 1, 0);
    expect(route.name).toBe('bypassed');
  });
});

describe('probes of the direct path', () => {
  it.each([
    ['bypassed', 0, 86],
    ['bypassed', 8_000, 1_229],
    ['bypassed', 60_000, 2_000],
    ['relayed', 0, 2_000],
  ])('of a %s route, after one at %i ms, wait %i ms', (state, at, ms) => {
    const { route } = createRoute(state);
    expect(route.isProbeDue(at)).toBe(true);
    route.recordProbe(at);
    expect([route.isProbeDue(at + ms - 1), route.isProbeDue(at + ms)]).toEqual([false, true]);
  });

  it('make a relayed route bypassed when one stays unanswered', () => {
    const { route } = createRoute('relayed');
    route.recordProbe(0);
    route.ackedDirectly(1, 50);
    route.recordProbe(2_000);
    expect(route.name).toBe('relayed');
    route.recordProbe(4_000);
    expect([route.name, route.isProbeDue(4_085), route.isProbeDue(4_086)]).toEqual(['bypassed', false, true]);
  });

  it('start without messages after 500 ms, and lead to a dial after a second', () => {
    const { lab, route, member, relay } = createRoute('bypassed');
    const suspicions = [];
    member.datagramSize.suspect = (_, now) => suspicions.push(now);
    for (const [index, now] of [849, 1_000].entries()) {
      lab.advanceTo(now);
      route.ackedVia(relay, 3 + index, now);
    }
    lab.advanceTo(5_000);
    expect([lab.probes, suspicions, lab.dials]).toEqual([[500, 999, 1_150], [500, 999], [1_150]]);
  });

  it('are not scheduled while the direct path answers', () => {
    const { lab, route, relay } = createRoute('relayed');
    route.ackedVia(relay, 3, 0);
    expect(lab.context.timers.deadline()).toBe(Infinity);
  });

  it('end when the relay is given up', () => {
    const { lab, route, relay } = createRoute('bypassed');
    lab.peers.remove(relay);
    expect(route.relay).toBeUndefined();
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
    const { route, relay, cuts } = createRoute('bypassed', { hasSession });
    probe(route, probes);
    route.ackedVia(relay, 3, ms);
    route.ackedVia(relay, 4, ms);
    expect([cuts, route.isUnsettled]).toEqual([expected, expected.length === 0]);
  });

  it.each([
    ['an ack', route => route.ackedDirectly(3, 11_000)],
    ['a handshake', route => route.connected({ connectedAt: 11_000 })],
  ])('is only dialed, until %s crosses it', (_, heal) => {
    const { lab, route, relay, cuts } = createRoute('bypassed', { hasSession: false });
    lab.advanceTo(10_000);
    route.ackedVia(relay, 3, 10_000);
    lab.advanceTo(11_000);
    heal(route);
    expect([lab.probes, lab.dials, cuts]).toEqual([[500], [10_150], [true, false]]);
  });

  it('is not reported before a message of the application', () => {
    const { route, relay, cuts } = createRoute('bypassed', { hasSession: false });
    route.reportsCut = false;
    route.ackedVia(relay, 3, 10_000);
    expect(cuts).toEqual([]);
  });
});

describe('a confined route', () => {
  it.each([
    ['here', 'bypassed'],
    ['there', 'bypassed'],
    ['third', 'direct'],
  ])('with a relay in the zone %j is %s', (zone, name) => {
    const { route } = createRoute('bypassed', { zone });
    expect(route.name).toBe('bypassed');
    route.confine();
    expect(route.name).toBe(name);
  });

  it('allows any zone after a lift, until the direct path answers', () => {
    const { route } = createRoute();
    route.confine();
    route.liftConfinement();
    route.confine();
    expect(route.isConfined).toBe(false);
    route.ackedDirectly(1, 0);
    expect(route.isConfined).toBe(true);
  });

  it('does not result from a lift alone', () => {
    const { route } = createRoute();
    route.liftConfinement();
    route.ackedDirectly(1, 0);
    expect(route.isConfined).toBe(false);
  });
});
