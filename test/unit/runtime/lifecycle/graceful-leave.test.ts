import { expect, it } from 'vitest';
import { ShutdownState } from '../../../../lib/runtime/base/shutdown-state.js';
import { leaveGracefully } from '../../../../lib/runtime/lifecycle/graceful-leave.js';

/**
 * Runs the leave of a scripted node from time 0. The functions of the script take the time.
 * Returns the times of each step, and the steps in order.
 */
async function leave({ closeTimeoutMs = 2_000, peerCount = 0, ...script } = {}) {
  let now = 0;
  const [at, steps] = [{}, []];
  const read = (name, otherwise = 0) => script[name]?.(now) ?? otherwise;
  const step = name => () => {
    (at[name] ??= []).push(now);
    steps.push(name);
    return read(name, false);
  };
  const schedule = (time, callback) => {
    now = time;
    callback();
  };
  const sender = {
    pollAll: step('poll'),
    countAwaited: () => read('awaited'),
    sayFarewell: () => {
      sender.hasSaidFarewell = true;
      return step('farewell')();
    },
  };
  const events = {
    sender,
    receiver: { confirmAll: step('confirm') },
    services: {
      get waiting() {
        return read('waiting');
      },
      starting: { count: () => read('starting') },
      giveUpWaiting: step('giveUp'),
    },
    groupSender: { closing: { beginLastRound: step('lastRound') } },
    countUnconfirmed: () => read('unconfirmed') + (at.farewell ? 0 : read('awaited') + read('waiting')),
  };
  const engine = {
    peerCount,
    get waitingBytes() {
      return read('waitingBytes');
    },
    leave: step('leave'),
    skipSequence: step('gap'),
    requestConfirmations: () => read('hasSpread', true),
    expectsPeers: () => read('expectsPeers', true),
    hasNewcomerSince: since => since <= read('newcomerAt', -Infinity),
  };
  await leaveGracefully(
    {
      settings: { network: { now: () => now, schedule }, closeTimeoutMs },
      queue: { countBroadcasts: () => read('queued') },
      shutdown: new ShutdownState(closeTimeoutMs),
    },
    { engine, pump: { drain: step('send') }, socket: { queuedBytes: script.queuedBytes ?? 0 }, messaging: { events } },
  );
  return { at, steps };
}

const one = () => 1;
const until = ms => now => Number(now < ms);

it('an idle node confirms what it has got, says farewell, and announces its leave twice', async () => {
  const { at, steps } = await leave();
  expect(steps.join(' ')).toBe('poll confirm giveUp farewell send confirm send leave send send leave send');
  expect(at.leave).toEqual([0, 0]);
});

it.each([
  ['the last event is confirmed', { unconfirmed: until(300) }, 300],
  ['nothing has been confirmed for closeTimeoutMs', { unconfirmed: now => 1 + until(300)(now) }, 2_300],
  ['five times closeTimeoutMs have passed', { unconfirmed: now => 1e6 - now, closeTimeoutMs: 100 }, 500],
  ['no peer is expected any more', { unconfirmed: one, expectsPeers: until(70) }, 70],
  ['all links have the events', { hasSpread: now => now >= 200 }, 200],
  ['the other links have had a second', { hasSpread: () => false }, 1_000],
  ['the engine has sent everything', { waitingBytes: until(40) }, 40],
  ['the socket has had a second', { queuedBytes: 1 }, 1_000],
  ['the last round has had a second', { unconfirmed: one, lastRound: until(2_001) }, 3_000],
  ['a short last round has had closeTimeoutMs', { unconfirmed: one, lastRound: until(101), closeTimeoutMs: 100 }, 200],
  [
    'the last round has ended, whatever its progress',
    { unconfirmed: now => 1 + until(2_500)(now), lastRound: until(2_001) },
    3_000,
  ],
  ['the listeners are given up', { awaited: one, waiting: one, unconfirmed: one }, 2_000],
  ['a late farewell has had a second', { awaited: one, unconfirmed: one, farewell: one }, 3_000],
  ['an early farewell has had closeTimeoutMs', { starting: until(100), unconfirmed: one, farewell: one }, 2_000],
  ['a late farewell is confirmed', { awaited: one, unconfirmed: until(2_200), farewell: one }, 2_200],
])('a node leaves when %s', async (_, script, ms) => {
  expect((await leave(script)).at.leave[0]).toBe(ms);
});

it.each(['awaited', 'waiting', 'starting'])('the farewell follows what is %s, up to the deadline', async name => {
  expect((await leave({ [name]: until(300) })).at).toMatchObject({ giveUp: [300], farewell: [300] });
  expect((await leave({ [name]: one, unconfirmed: one })).at.farewell).toEqual([2_000]);
});

it.each([
  ['no newcomer', {}, 25],
  ['a newcomer 300 ms ago', { newcomerAt: () => -300 }, 205],
  ['a stream of newcomers', { newcomerAt: now => now }, 525],
  ['a stream of newcomers and little time', { newcomerAt: now => now, closeTimeoutMs: 100 }, 125],
])('with peers and %s, the announcements are 25 ms apart', async (_, script, ms) => {
  expect((await leave({ peerCount: 1, ...script })).at.leave).toEqual([ms, ms + 25]);
});

it('broadcasts that never left the queue leave a gap', async () => {
  expect((await leave({ queued: one })).at.gap).toEqual([0]);
});
