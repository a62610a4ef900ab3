import { beforeEach, describe, expect, it } from 'vitest';
import { AckAllowance } from '../../../../lib/engine/unicast/ack-delay.js';
import { LateAcks } from '../../../../lib/engine/unicast/late-acks.js';
import { PathDelay } from '../../../../lib/engine/unicast/path-delay.js';
import { PathMonitor } from '../../../../lib/engine/unicast/path-monitor.js';
import { RetransmissionTimers } from '../../../../lib/engine/unicast/retransmission-timers.js';
import { PathSelector } from '../../../../lib/engine/unicast/path-selector.js';
import { UnicastLab } from '../../../support/engine/unicast-lab.js';

let path, changes;

beforeEach(() => {
  changes = [];
  path = new PathMonitor(state => changes.push(state));
});

describe('a member', () => {
  it.each([
    [[true], []],
    [[true, true], ['silent']],
    [[true, true, true], ['silent']],
    [[false], ['silent']],
  ])('after timeouts with a session %j becomes %j', (timeouts, states) => {
    for (const hasSession of timeouts) path.timedOut(hasSession);
    expect(changes).toEqual(states);
  });

  it.each([
    ['acknowledged', true, 'responsive', 0],
    ['reconnected', false, 'responsive', 0],
    ['reconnected', true, 'silent', 0],
    ['restart', true, 'silent', 0],
    ['reset', true, 'responsive', 2],
  ])('that is silent, after %s(), with a session (%s), is %s with %i retries', (method, hasSession, state, retries) => {
    for (let i = 0; i < 2; i++) path.timedOut(hasSession);
    path[method](5);
    expect([path.state, path.retries]).toEqual([state, retries]);
  });

  it('is reported only when its state changes', () => {
    path.acknowledged(0);
    path.reset();
    expect(changes).toEqual([]);
  });

  it('is probed through others once a second while it is silent', () => {
    path.restart(500);
    expect(path.takeIndirectProbe(9_000)).toBe(false);
    path.fallSilent(true);
    expect([1_499, 1_500, 2_499, 2_500].map(at => path.takeIndirectProbe(at))).toEqual([false, true, false, true]);
  });

  it.each([
    ['this node was starved during the silence', () => path.excuseStarvation(500), 30_500],
    ['this node was starved before the silence', () => path.excuseStarvation(499), 1_500],
    ['its last answer took 2 s', () => path.excuseSlowAnswer({ lastAt: 400, lastMs: 2_000 }), 4_400],
    ['it has never answered', () => path.excuseSlowAnswer({ lastAt: 400, lastMs: Infinity }), 1_500],
    ['both excuses hold', () => [path.excuseStarvation(500), path.excuseSlowAnswer({ lastAt: 0, lastMs: 1 })], 30_500],
    ['an earlier silence was excused', () => [path.excuseStarvation(500), path.reset(), path.fallSilent(true)], 1_500],
  ])('is in doubt after a second, or when its excuse has ended: %s', (_, excuse, at) => {
    path.restart(500);
    path.fallSilent(true);
    excuse();
    expect([path.takeIndirectProbe(at - 1), path.takeIndirectProbe(at)]).toEqual([false, true]);
  });
});

describe('a path', () => {
  it.each([
    [true, { 1_500: true, 3_000: true }, 'cut'],
    [true, { 1_000: true, 2_999: true }, 'silent'],
    [true, { 1_501: true, 3_000: true }, 'silent'],
    [true, { 1_000: true, 2_000: true, 3_000: true }, 'cut'],
    [true, { 1_000: true, 2_000: false, 3_000: true }, 'silent'],
    [false, { 1_000: true, 9_999: true }, 'silent'],
    [false, { 1_000: true, 10_000: true }, 'cut'],
  ])('with a session (%s) and the indirect probes %j is %s', (hasSession, results, state) => {
    path.restart(700);
    path.fallSilent(hasSession);
    for (const [ms, isReached] of Object.entries(results)) path.probedIndirectly(isReached, 700 + Number(ms));
    path.fallSilent(true);
    expect(path.state).toBe(state);
  });

  it('is not cut by probes while its member answers, or by those of an earlier silence', () => {
    for (const at of [1_000, 5_000]) path.probedIndirectly(true, at);
    path.fallSilent(true);
    path.probedIndirectly(true, 5_000);
    path.reset();
    path.fallSilent(true);
    path.probedIndirectly(true, 9_000);
    expect(changes).toEqual(['silent', 'responsive', 'silent']);
  });

  it.each([
    [30, 2, 1_000, false, 120],
    [30, 9, 3_999, false, 250],
    [400, 9, 1_000, false, 400],
    [30, 9, 4_000, false, 1_000],
    [30, 9, 5_000, true, 2_500],
    [30, 9, 20_000, true, 4_000],
  ])('backs a timeout of %i ms off, at retry %i after %i ms, if full (%s), to %i ms', (ms, retries, at, isFull, to) => {
    path.restart(700);
    path.retries = retries;
    expect(path.backOff(ms, 700 + at, isFull)).toBe(to);
  });
});

describe('the retransmission timers', () => {
  const peer = { roundTrip: { smoothedMs: 50 }, current: { answeredAfterMs: 70 } };
  const stream = { roundTrip: { smoothedMs: 100, deviationMs: 5 }, oldestSentAt: 0 };
  const unmeasured = { roundTrip: { deviationMs: 0 } };
  let lab, context, selector, acks, lateAcks, timers;

  beforeEach(() => {
    lab = new UnicastLab();
    ({ context } = lab);
    selector = new PathSelector('member', context, lab.peers, lab);
    acks = new AckAllowance();
    lateAcks = new LateAcks();
    timers = new RetransmissionTimers('member', selector, path, acks, lateAcks, context);
  });

  it.each([
    ['the round trip, four deviations and two ack delays', stream, peer, 140],
    ['two heartbeat round trips at first', unmeasured, peer, 120],
    ['two handshakes before any heartbeat', unmeasured, { ...peer, roundTrip: {} }, 160],
    ['250 ms without a session', stream, undefined, 250],
  ])('wait for %s', (_, sending, next, ms) => {
    timers.armTimeout(sending, next, 1_000);
    expect([timers.isTimeoutArmed, timers.nextAt]).toEqual([true, 1_000 + ms]);
  });

  it('wait 1.5 round trips for a distant handshake', () => {
    lab.roundTripMs = 400;
    expect(timers.dialRetryMs).toBe(600);
  });

  it('wait for what is left of a delayed ack', () => {
    acks.request('delayed', 0, 0);
    timers.armTimeout(stream, peer, 20);
    expect(timers.nextAt).toBeCloseTo(20 + 140 + 200, 6);
  });

  it.each([
    ['nothing is full', () => {}, 1_000],
    ['a path was congested at the last ack', () => (context.pressure.congestedAt = -4_999), 3_000],
    ['that congestion was over', () => (context.pressure.congestedAt = -5_000), 1_000],
    ['this node is starved', () => [1, 2, 3].map(() => context.ownDelay.woke(250, 0, 0)), 3_000],
  ])('back off beyond a second only while a link or the CPU is full: %s', (_, prepare, ms) => {
    prepare();
    path.retries = 9;
    timers.armTimeout(stream, peer, 6_000);
    expect(timers.nextAt).toBe(6_000 + ms);
  });

  it('wait as long as a swamped member has asked since they were armed', () => {
    timers.armTimeout(stream, peer, 100);
    context.memberDelays.record('member', 3, 110);
    expect([timers.expire(3_099), timers.expire(3_100)]).toEqual(['none', 'timeout']);
  });

  it.each([
    ['1.25 round trips', () => peer, 51.5],
    ['2.5 round trips without a session', () => undefined, 101.5],
    ['the last round trip if that was longer', () => ((selector.delay.lastMs = 80), peer), 101.5],
    ["the member's recent pauses", () => (lateAcks.recordPause(200, 0), peer), 250],
  ])('probe for a tail loss after %s', (_, prepare, ms) => {
    timers.armLossProbe(prepare(), 0);
    timers.armLossProbe(peer, 10);
    expect(timers.nextAt).toBe(ms);
  });

  it('probe three times, and the third waits twice as long', () => {
    const times = [0];
    for (timers.armLossProbe(peer, 0); timers.nextAt < Infinity; timers.armLossProbe(peer, times.at(-1))) {
      times.push(timers.nextAt);
      expect(timers.expire(timers.nextAt)).toBe('loss_probe');
    }
    expect(times).toEqual([0, 51.5, 103, 206]);
  });

  it('keep the timeout after a probe, and are both disarmed by the timeout', () => {
    timers.armTimeout(stream, peer, 0);
    timers.armLossProbe(peer, 0);
    expect([timers.expire(60), timers.nextAt]).toEqual(['loss_probe', 140]);
    timers.armLossProbe(peer, 130);
    expect([timers.expire(140), timers.nextAt, timers.expiries]).toEqual(['timeout', Infinity, 2]);
  });

  it('are disarmed by a reset', () => {
    timers.armTimeout(stream, peer, 0);
    timers.armLossProbe(peer, 0);
    Object.assign(timers, { expiries: 2, overdueSince: 0 }).reset();
    expect(timers).toMatchObject({ nextAt: Infinity, expiries: 0, overdueSince: Infinity, isTimeoutArmed: false });
  });

  it('show a starved node that its input is unread when three members time out', () => {
    context.ownDelay.recordInput(0);
    for (let i = 0; i < 3; i++) context.ownDelay.woke(250, 0, 0);
    for (const at of [500, 1_000, 1_500, 2_000]) context.ownDelay.recordInput(at);
    for (const id of ['a', 'b']) context.ownDelay.recordTimeout(id, 1);
    timers.armTimeout(stream, peer, 1);
    expect(context.ownDelay.seconds).toBe(0);
    timers.expire(2_000);
    expect(context.ownDelay.seconds).toBe(4);
  });
});

describe('an ack allowance', () => {
  it.each([
    ['normal', 'delayed', false],
    ['delayed', 'delayed', false],
    ['delayed', 'normal', true],
    ['deferred', 'delayed', true],
  ])('that goes from %s to %s makes acks due sooner: %s', (first, second, isSooner) => {
    const acks = new AckAllowance();
    acks.request(first, 0, 0);
    expect(acks.request(second, 0, 0)).toBe(isSooner);
  });

  it.each(['normal', 'delayed'])('forgets a %s message when nothing is in flight', mode => {
    const acks = new AckAllowance();
    acks.record(mode, 100);
    acks.restart('deferred', 0);
    expect(acks.mode).toBe('deferred');
  });

  it.each([
    ['deferred', 700],
    ['delayed', 100],
  ])('that a loss ends at 700 ms, for a %s ack, lets the silence begin at %i ms', (mode, since) => {
    const acks = new AckAllowance();
    acks.request(mode, 0, 0);
    acks.revoke(10, 700);
    expect([acks.skipDeferral(100, 2_000), acks.remainingMs(700, 700)]).toEqual([since, 0]);
  });

  it('lets the silence of a deferred ack begin after a second, and not in the future', () => {
    const acks = new AckAllowance();
    acks.request('deferred', 0, 0);
    expect([acks.skipDeferral(100, 500), acks.skipDeferral(100, 2_000)]).toEqual([500, 1_100]);
  });
});

it.each([
  ['normal', 'deferred', 'normal'],
  ['delayed', 'deferred', 'delayed'],
])('a %s message in flight keeps a later %s one at %s, whatever the mode was', (inFlight, wanted, mode) => {
  const acks = new AckAllowance();
  acks.request('deferred', 0, 0);
  acks.record(inFlight, 100);
  acks.request(wanted, 0, 0);
  expect(acks.mode).toBe(mode);
});

it('only the end of a deferral moves the start of a silence', () => {
  const acks = new AckAllowance();
  acks.request('delayed', 0, 0);
  acks.request('normal', 0, 700);
  expect(acks.skipDeferral(100, 900)).toBe(100);
});

it('the mean round trip of a path moves by an eighth with each sample', () => {
  const delay = new PathDelay();
  expect([40, 120].map(ms => (delay.sample(ms, 0), delay.meanMs))).toEqual([40, 50]);
});
