import { beforeEach, describe, expect, it } from 'vitest';
import { ShutdownState } from '../../../../lib/runtime/base/shutdown-state.js';
import { Shutdown } from '../../../../lib/runtime/lifecycle/shutdown.js';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';

const TIMEOUT_MS = 400;
/** The script gives the results of the parts' methods and properties by their names, as functions of the time. */
let now, timers, script, calls, logs, state, shutdown;

const network = {
  now: () => now,
  schedule(at, callback) {
    const timer = { at, callback };
    timers.add(timer);
    return () => timers.delete(timer);
  },
};

/** Fires timers in order, until the condition holds. */
async function runUntil(isDone) {
  for (;;) {
    for (let i = 0; i < 20; i++) await undefined;
    if (isDone()) return;
    const [timer] = [...timers].sort((a, b) => a.at - b.at);
    if (timer === undefined) return;
    timers.delete(timer);
    now = timer.at;
    timer.callback();
    if (now > 60_000) throw new Error('The shutdown has not ended.');
  }
}

/** Returns the time at which the promise resolves. */
async function end(promise) {
  let endedAt;
  const ended = Promise.resolve(promise).finally(() => (endedAt = now));
  await runUntil(() => endedAt !== undefined);
  await ended;
  return endedAt;
}

const pass = ms => end(new Promise(resolve => void network.schedule(now + ms, resolve)));

const read = (key, ...args) => script[key]?.(now, ...args) ?? 0;

/** A part whose commands are recorded. Each list has names with spaces between them. */
function part(name, commands, queries = '', properties = '') {
  const result = {};
  for (const key of commands.split(' '))
    result[key] = (...args) => {
      calls.push({ name: `${name}.${key}`, at: now, args });
      return read(key);
    };
  for (const key of queries.split(' ')) result[key] = (...args) => read(key, ...args);
  for (const key of properties.split(' ')) Object.defineProperty(result, key, { get: () => read(key) });
  return result;
}

function create({ isStarted = true, closeTimeoutMs = TIMEOUT_MS } = {}) {
  [now, timers, script, calls, logs] = [0, new Set(), {}, [], []];
  state = new ShutdownState(closeTimeoutMs);
  const parts = Object.assign(part('parts', 'close'), {
    shutdown: state,
    settings: {
      network,
      closeTimeoutMs,
      logger: { log: line => logs.push(line), warn: (_, line) => logs.push(`${now}: ${line}`) },
    },
    handlers: Object.assign(part('handlers', 'changed'), { groups: part('groups', '', 'takesDeadLetters') }),
    handlerScheduler: part('handlerScheduler', '', 'hasReadyFrom'),
    listeners: { end: part('end', 'emit') },
    backlogs: part('backlogs', 'abandon'),
    queue: part('queue', '', 'countBroadcasts'),
  });
  const closing = part('closing', 'beginLastRound giveUpStranded warnOfKill');
  const events = Object.assign(
    part('events', 'beginDrain offerEvents releaseEvents giveUpEvents', 'countUnconfirmed', 'pending'),
    {
      heir: part('heir', 'announce resign'),
      groups: part('groups', 'stop', 'fetchMissingGroups'),
      groupReceiver: part('groupReceiver', '', '', 'isDraining'),
      groupSender: { closing: Object.assign(closing, { awaitedAdopters: part('adopters', '', 'needThisNode') }) },
      sender: part('sender', 'sendPending', 'pollAll countAwaited sayFarewell'),
      receiver: part('receiver', '', 'confirmAll'),
      services: Object.assign(part('services', 'giveUpWaiting', '', 'waiting'), { starting: { count: () => 0 } }),
    },
  );
  const node = Object.assign(part('node', 'stopWatching discardUnconfirmed stop'), {
    engine: part('engine', 'leave', 'requestConfirmations expectsPeers'),
    pump: part('pump', '', 'drain'),
    messaging: {
      events,
      scheduler: new Scheduler(network),
      server: part(
        'server',
        'notifyCallers refuseWaiting close abandonOneWay',
        '',
        'size isAwaitingCallers hasUnackedReplies',
      ),
      client: part('client', 'close', '', 'isAwaitingReply'),
      allCaller: part('allCaller', 'close'),
      oneWay: part('oneWay', '', '', 'hasUnacked'),
    },
  });
  shutdown = new Shutdown(parts, () => (isStarted ? node : undefined));
}
beforeEach(() => create());

const always = () => 1;
const until = ms => time => Number(time < ms);
const names = () => calls.map(({ name }) => name);
const callsOf = wanted => calls.filter(({ name }) => name === wanted);
const timesOf = name => callsOf(name).map(({ at }) => at);
const firstArguments = name => callsOf(name).map(({ args }) => args[0]);

describe('a drain', () => {
  it('withdraws the handlers, tells callers and emitters once, and returns the requests that can move', async () => {
    await end(Promise.all([shutdown.drain(), shutdown.drain()]));
    expect(names()).toEqual([
      'handlers.changed',
      'server.notifyCallers',
      'events.beginDrain',
      'server.refuseWaiting',
      'handlers.changed',
    ]);
    expect([firstArguments('server.refuseWaiting'), state.hasReached('draining')]).toEqual([['movable'], true]);
  });

  it.each(['size', 'isAwaitingCallers', 'isDraining'])('waits for %s, up to closeTimeoutMs', async name => {
    script[name] = until(50);
    expect(await end(shutdown.drain())).toBe(50);
    create();
    script[name] = always;
    expect(await end(shutdown.drain())).toBe(TIMEOUT_MS);
  });

  it.each([
    [until(1_000), 1_000, ['movable']],
    [always, 5_000, ['movable', 'all']],
  ])('gives the handlers that wait for the event loop up to 5 s (%#)', async (hasReadyFrom, ms, refused) => {
    script = { hasReadyFrom };
    expect([await end(shutdown.drain()), firstArguments('server.refuseWaiting')]).toEqual([ms, refused]);
  });
});

describe('the wait for the event loop', () => {
  it('takes half of a long grace period for all steps together, without the time between them', async () => {
    script.hasReadyFrom = until(1_000);
    await end(Promise.all([shutdown.drainLoopBacklog(6_000), shutdown.drainLoopBacklog()]));
    await pass(500);
    script.hasReadyFrom = always;
    const second = shutdown.drainLoopBacklog();
    // The last 5 ms of the first wait found the handlers started.
    expect([await end(second), await second]).toEqual([1_500 + 6_000 - 995, false]);
  });

  it('is only for the handlers that were waiting at its start', async () => {
    await pass(10);
    script.hasReadyFrom = (time, since) => since > 10 || time < 30;
    expect(await end(shutdown.awaitLoopBacklog())).toBe(30);
  });

  it('is not needed once the node has stopped', async () => {
    expect(shutdown.awaitLoopBacklog()).toBeUndefined();
    await end(shutdown.close());
    script.hasReadyFrom = always;
    expect(shutdown.awaitLoopBacklog()).toBeUndefined();
  });
});

describe('a close', () => {
  it('ends requests, then events, then leaves, and reports what was not confirmed', async () => {
    script.discardUnconfirmed = () => 3;
    shutdown.beginClose();
    await end(shutdown.close());
    const ordered = [
      'node.stopWatching',
      'events.beginDrain',
      'client.close',
      'allCaller.close',
      'server.close',
      'heir.resign',
      'events.releaseEvents',
      'sender.sendPending',
      'engine.leave',
      'parts.close',
      'node.stop',
    ];
    expect([...new Set(names())].filter(name => ordered.includes(name))).toEqual(ordered);
    expect([firstArguments('parts.close'), callsOf('backlogs.abandon')]).toEqual([[3], []]);
  });

  it.each(['isAwaitingReply', 'hasUnackedReplies', 'hasUnacked'])(
    'waits for %s, within the timeout of the drain',
    async name => {
      script[name] = until(50);
      expect([await end(shutdown.close()), state.since('refusingRequests')]).toEqual([50, 50]);
      create();
      script = { [name]: always, size: until(300) };
      expect(await end(shutdown.close())).toBe(TIMEOUT_MS);
    },
  );

  it.each([
    [30_000, undefined, []],
    [100, 5_000, []],
    [Infinity, 5_000, [5_000]],
  ])('whose last handlers wait %d ms, with the grace period %s, abandons them at %j', async (ms, graceMs, times) => {
    await shutdown.finishLoopBacklog(graceMs);
    script.hasReadyFrom = time => state.hasReached('leaving') && time < ms;
    await end(shutdown.close());
    expect([timesOf('backlogs.abandon'), timesOf('server.abandonOneWay')]).toEqual([times, times]);
  });
});

it('a node that has not started only withdraws its handlers and closes its parts', async () => {
  create({ isStarted: false });
  script.hasReadyFrom = always;
  shutdown.announceEnd();
  await end(Promise.all([shutdown.endGracePeriod(), shutdown.settleEvents(), shutdown.drain(), shutdown.close()]));
  expect([names(), shutdown.awaitLoopBacklog()]).toEqual([['handlers.changed', 'parts.close'], undefined]);
});

describe('the announcement of the end', () => {
  it('tells the listeners once, and offers the events, but keeps the own handlers', () => {
    shutdown.announceEnd();
    expect(names()).toEqual(['end.emit', 'handlers.changed', 'heir.announce', 'events.offerEvents']);
    shutdown.announceEnd();
    expect(callsOf('end.emit')).toHaveLength(1);
    const phases = ['draining', 'expectingKill', 'offeringEvents', 'refusingEvents', 'givingUp'];
    expect(phases.filter(phase => state.hasReached(phase))).toEqual(phases.slice(0, 3));
  });

  it('works during a close, unlike the other steps, and does nothing afterwards', async () => {
    shutdown.beginClose();
    await end(Promise.all([shutdown.endGracePeriod(), shutdown.settleEvents()]));
    shutdown.announceEnd();
    expect(names()).toEqual(['node.stopWatching', 'handlers.changed', 'heir.announce', 'events.offerEvents']);
    await end(shutdown.close());
    calls = [];
    shutdown.announceEnd();
    expect(calls).toEqual([]);
  });

  it('at the end of the grace period precedes the drain, and events are given up only after that', async () => {
    script.size = until(50);
    await end(shutdown.endGracePeriod());
    const phases = ['endAnnounced', 'refusingEvents', 'givingUp'];
    expect([phases.map(phase => state.since(phase)), timesOf('events.offerEvents')]).toEqual([[0, 50, 50], [50]]);
  });
});

describe('an ending node', () => {
  it('gives up stranded events from closeTimeoutMs after its grace period', async () => {
    await end(shutdown.endGracePeriod());
    shutdown.announceEnd();
    await pass(800);
    expect(callsOf('closing.giveUpStranded').map(({ args }) => args)).toEqual([
      [100, 500],
      [350, 750],
    ]);
    expect(callsOf('services.giveUpWaiting')).toEqual([]);
  });

  it('gives up the old events for absent services if it stores dead letters, unless a caller awaits them', async () => {
    script.takesDeadLetters = always;
    await end(shutdown.endGracePeriod());
    await pass(600);
    const events = [{ emittedAt: 100 }, { emittedAt: 101 }, { emittedAt: 0, confirm: true }];
    expect(events.map(firstArguments('services.giveUpWaiting')[0])).toEqual([true, false, false]);
  });

  it.each([
    [0, [0, 250, 500, 750]],
    [1, [0, 500]],
  ])('looks for events that are 250 ms old, and rests after a warning (%i)', async (hasWarned, cutoffs) => {
    script.warnOfKill = () => hasWarned;
    shutdown.announceEnd();
    await pass(1_100);
    expect([firstArguments('closing.warnOfKill'), callsOf('closing.giveUpStranded')]).toEqual([cutoffs, []]);
  });

  it('warns when more events wait for absent services, at most once in closeTimeoutMs', async () => {
    script.waiting = time => (time < 300 ? 1 : 2);
    shutdown.announceEnd();
    await pass(2_000);
    expect(logs).toEqual([
      expect.stringMatching(/^250: .*replica \(1\)/),
      expect.stringMatching(/^750: .*replica \(2\)/),
    ]);
  });

  it.each([
    ['releasingEvents', 0],
    ['awaitingDeadLetters', 1],
    ['refusingRequests', 0],
  ])('in the phase %s reviews its events %i times', async (phase, count) => {
    shutdown.announceEnd();
    state.enter(phase, now);
    await pass(300);
    expect(callsOf('closing.warnOfKill')).toHaveLength(count);
  });
});

describe('settling the events', () => {
  it('releases them, gives up the rest, and then takes no more dead letters', async () => {
    script.needThisNode = until(20);
    await end(shutdown.settleEvents());
    expect(names()).toEqual([
      'heir.announce',
      'events.releaseEvents',
      'closing.beginLastRound',
      'groups.stop',
      'events.giveUpEvents',
      'heir.resign',
    ]);
    expect(['awaitingDeadLetters', 'refusingDeadLetters'].map(phase => state.since(phase))).toEqual([0, 20]);
  });

  it.each([
    ['the groups are known', { fetchMissingGroups: until(30) }, 30],
    ['the groups have had closeTimeoutMs', { fetchMissingGroups: always }, 400],
    ['the last one has ended', { pending: until(30) }, 30],
    ['none has ended for closeTimeoutMs', { pending: time => 1 + until(100)(time) }, 500],
    ['five times closeTimeoutMs have passed', { pending: time => 1e6 - time }, 2_000],
    ['the last round has ended them', { pending: until(450), beginLastRound: always }, 450],
    ['the last round has had closeTimeoutMs', { pending: always, beginLastRound: always }, 800],
  ])('gives up when %s', async (_, results, ms) => {
    script = results;
    await end(shutdown.settleEvents());
    expect([timesOf('events.giveUpEvents'), state.since('releasingEvents'), logs]).toEqual([[ms], 0, []]);
  });

  it('announces the end if it stays for dead letters beyond closeTimeoutMs', async () => {
    script.needThisNode = always;
    expect([await end(shutdown.settleEvents()), state.since('endAnnounced')]).toEqual([2_000, 400]);
    expect(logs).toEqual([expect.stringContaining('Waiting up to 2 s for the dead letters')]);
  });

  it('does not announce a stay of less than half a second', async () => {
    create({ closeTimeoutMs: 100 });
    script.needThisNode = always;
    expect([await end(shutdown.settleEvents()), logs]).toEqual([500, []]);
  });

  it('stops staying when the node closes', async () => {
    script.needThisNode = always;
    network.schedule(98, () => void shutdown.close());
    expect(await end(shutdown.settleEvents())).toBe(100);
  });
});
