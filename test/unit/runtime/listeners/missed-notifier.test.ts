import { beforeEach, describe, expect, it } from 'vitest';
import { mergeMissed, MissedNotifier } from '../../../../lib/runtime/listeners/missed-notifier.js';
import { NodeListeners } from '../../../../lib/runtime/listeners/node-listeners.js';
import { BacklogLab } from '../backlog/lab.js';

const [A, B] = [{ id: 'a' }, { id: 'b' }];

let clock, listeners, notifier, heard, lines, lab;

beforeEach(() => {
  lab = new BacklogLab();
  [clock, heard, lines] = [lab.network, [], []];
  const logger = { warn: (_code, line) => lines.push(line) };
  listeners = new NodeListeners(logger);
  listeners.missed.add(info => heard.push(info));
  notifier = new MissedNotifier(clock, logger, listeners, lab.scheduler);
});

/** Makes an event of the lane wait until `lab.turn()`. */
function holdEvent(lane = '') {
  lab.block();
  lab.scheduler.waitInOrder('a', { start() {} }, lane);
}

function raise(info, channel) {
  notifier.add(info, channel);
  notifier.raise();
}

it.each([
  [
    { origin: A, count: 3 },
    { origin: A, count: 5 },
  ],
  [{ origin: B, count: 3 }, { count: 5 }],
  [{ origin: A }, { origin: A }],
])('a loss of 2 events of one origin and %j merge into %j', (second, merged) => {
  const first = { reason: 'lost', origin: A, count: 2 };
  expect(mergeMissed(first, { reason: 'overload', ...second })).toEqual({ reason: 'lost', ...merged });
  expect(mergeMissed({ reason: 'lost', ...second }, first)).toEqual({ reason: 'lost', ...merged });
});

const countAfter = ms => {
  notifier.add({ reason: 'lost', count: 1 });
  clock.advance(ms);
  return notifier.raised;
};

describe('a notification', () => {
  it('collects losses for 300 ms, and follows the last one by a second', () => {
    expect([299, 1, 999, 1].map(countAfter)).toEqual([0, 1, 1, 2]);
    expect(heard.map(({ count }) => count)).toEqual([2, 2]);
  });

  it('of a gap is repeated after the events from before it, without a log line', () => {
    holdEvent();
    notifier.add({ reason: 'lost' });
    raise({ reason: 'delayed' });
    lab.turn();
    notifier.reportPending();
    expect([heard.length, lines.length]).toEqual([2, 1]);
  });

  it('is not repeated for a delay, or if another is pending', () => {
    raise({ reason: 'lost' });
    holdEvent();
    raise({ reason: 'delayed' });
    lab.turn();
    notifier.raise();
    expect(heard).toHaveLength(2);
    holdEvent();
    raise({ reason: 'lost', count: 5 });
    notifier.add({ reason: 'lost', count: 1 });
    lab.turn();
    notifier.raise();
    expect(heard.at(-1).count).toBe(1);
  });

  it.each([
    ['chat', 1],
    [undefined, 1],
    ['cache', 0],
  ])('of a loss in %s reaches the follower of chat %i times, and as often at the gap', (channel, count) => {
    raise({ reason: 'delayed' }, 'chat');
    holdEvent('chat');
    let calls = 0;
    notifier.follow('chat', () => calls++);
    raise({ reason: 'delayed' }, channel);
    expect(calls).toBe(count);
    lab.turn();
    expect(calls).toBe(2 * count);
  });

  it('of a late join has its own log line, and concerns the named channels', () => {
    notifier.addLateJoin(7_600, ['chat']);
    notifier.reportPending();
    expect([heard, notifier.affects('chat'), notifier.affects('cache')]).toEqual([[{ reason: 'lost' }], true, false]);
    expect(lines).toEqual([expect.stringContaining('took 8 s to find')]);
  });
});

describe('the log', () => {
  it.each([
    [{ reason: 'lost' }, /^Missed events: not received.*"repairCache"/],
    [{ reason: 'too_large', count: 1, origin: A }, /^Missed 1 event from node a: larger than "maxMessageBytes"/],
    [{ reason: 'overload', count: 2 }, /^Missed up to 2 events: dropped/],
  ])('describes %j', (info, line) => {
    raise(info);
    expect(lines).toEqual([expect.stringMatching(line)]);
  });

  it('has one line for each reason in 30 s, and the rest at the end', () => {
    for (const reason of ['lost', 'lost', 'overload', 'lost']) raise({ reason, count: 1 });
    clock.advance(29_999);
    expect(lines).toHaveLength(2);
    clock.advance(1);
    notifier.add({ reason: 'lost', count: 7 });
    notifier.reportPending();
    expect(lines.slice(2).map(line => line.split(':')[0])).toEqual(['Missed up to 2 events', 'Missed up to 7 events']);
  });
});
