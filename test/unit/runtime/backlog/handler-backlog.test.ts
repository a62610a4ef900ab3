import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { BroadcastEvent } from '../../../../lib/engine/index.js';
import { ENTRY_BYTES } from '../../../../lib/runtime/backlog/handler-backlog.js';
import { ListenerBacklogs } from '../../../../lib/runtime/backlog/listener-backlogs.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';
import { BacklogLab, from, times } from './lab.js';

/** With its entry, an event takes 1,000 bytes. */
const PAYLOAD_BYTES = 1_000 - ENTRY_BYTES;

let lab, backlog, steps;

const note = step => () => void steps.push(step);

function add(queue, name = 'event', { id = 'a', bytes = PAYLOAD_BYTES, to = backlog, target = undefined } = {}) {
  to.add(queue, from(id), bytes, note(name), note(`dropped ${name}`), target);
}

/** A queue whose only handler is running. */
function busyQueue(name = 'orders', to = backlog) {
  const queue = to.createQueue(name, 1);
  queue.begin();
  return queue;
}

beforeEach(() => {
  lab = new BacklogLab();
  steps = [];
  lab.backlogs.maxBytes = 4_000;
  backlog = lab.backlogs.create('', lab.logger);
});

afterEach(() => lab.backlogs.abandon());

describe('a full backlog', () => {
  it('drops the oldest events of the largest queue, and reports each', () => {
    const [small, large] = [busyQueue('small'), busyQueue('large')];
    add(small);
    times(3, i => add(large, i, { id: 'b' }));
    expect([steps, backlog.bytes]).toEqual([[], 4_000]);
    add(large, 3, { bytes: PAYLOAD_BYTES + 1_000 });
    expect([steps, backlog.dropped, backlog.bytes]).toEqual([['dropped 0', 'dropped 1'], 2, 4_000]);
    expect(lab.missed).toEqual(times(2, () => ({ reason: 'overload', origin: { id: 'b' }, count: 1, lane: '' })));
    expect(lab.warnings).toEqual([expect.stringMatching(/^GWYH_EVENT_MISSED .* waited for large:/)]);
    backlog.clear();
    expect(lab.warnings).toHaveLength(2);
  });

  it('keeps a single event that is larger than the limit, and slows its sender', () => {
    add(busyQueue(), 'large', { bytes: 9_000 });
    expect([steps, backlog.waiting.size, lab.behind]).toEqual([[], 1, [['a', '']]]);
  });

  it('never starts an event that was dropped while it waited for the event loop', () => {
    expect(backlog.loopFor('a')).toBeUndefined();
    lab.block();
    times(5, i => add(backlog.loopFor('a'), i));
    lab.turn();
    expect([steps, backlog.bytes, backlog.loop.length]).toEqual([['dropped 0', 1, 2, 3, 4], 0, 0]);
    expect(backlog.loadOf('a').waiting).toBe(0);
  });
});

describe('a waiting event', () => {
  it('is reported once as delayed after 4 s, with the others of its queue', () => {
    const queue = busyQueue();
    times(2, () => add(queue));
    lab.pass(3_999);
    expect([lab.missed, lab.timers.size]).toEqual([[], 1]);
    lab.pass(1);
    expect(lab.missed).toEqual([{ reason: 'delayed', count: 2, lane: '' }]);
    expect(lab.warnings).toEqual(['GWYH_EVENT_MISSED Events are overdue: 2 waiting for orders.']);
    add(queue);
    lab.pass(9_000);
    backlog.clear();
    expect(lab.warnings.slice(1)).toEqual([expect.stringContaining('3 waiting for orders')]);
  });

  it('names the key that it waits for', () => {
    const queue = backlog.createKeyQueue('cart', 500);
    queue.begin();
    add(queue);
    lab.pass(500);
    expect(lab.warnings).toEqual([expect.stringContaining('1 waiting for an earlier event of the key "cart"')]);
    expect(backlog.loadOf('a').utilization).toBe(0);
  });

  it.each([
    ['keeps its arrival time', undefined, 3_000, 1_000],
    ['keeps the allowance of a start', 10_000, 7_000, 3_000],
    ['gains no more than a full wait', 10_000, 1_000, 4_000],
  ])('that moves to another queue %s', (_, maxWaitMs, firstWaitMs, restMs) => {
    const [first, second] = [backlog.createQueue('the start', 0, maxWaitMs), busyQueue()];
    backlog.add(first, from('a'), 0, () => add(second));
    lab.pass(firstWaitMs);
    first.release();
    lab.pass(restMs - 1);
    expect(lab.missed).toEqual([]);
    lab.pass(1);
    expect(lab.missed).toHaveLength(1);
  });

  it('does not lend its arrival time to a later one', () => {
    const queue = busyQueue();
    add(queue);
    lab.pass(3_000);
    queue.end();
    add(busyQueue());
    lab.pass(3_999);
    expect(lab.missed).toEqual([]);
  });

  it('leaves a queue without slots while handlers yield, but no other queue', () => {
    const [held, limited] = [backlog.createQueue('the start', 0), busyQueue()];
    add(held, 'held');
    add(limited, 'limited');
    lab.block();
    limited.end();
    held.release();
    expect(steps).toEqual(['held']);
    lab.turn();
    expect(steps).toEqual(['held', 'limited']);
  });

  it('keeps a timer running until its sender is released', () => {
    const queue = busyQueue();
    add(queue);
    queue.end();
    lab.pass(1_999);
    expect([lab.timers.size, backlog.loadOf('a').room < Infinity]).toEqual([1, true]);
    lab.pass(1);
    expect([lab.timers.size, backlog.loadOf('a').room]).toEqual([0, Infinity]);
  });
});

describe('at shutdown, a backlog', () => {
  it('drops the events that wait for a limit', () => {
    add(busyQueue());
    lab.isClosed = true;
    lab.pass(100);
    expect([steps, lab.warnings, lab.timers.size]).toEqual([['dropped event'], [], 0]);
  });

  it.each([
    [false, 'event'],
    [true, 'dropped event'],
  ])('keeps those that wait only for the event loop (limited: %s)', (isLimited, step) => {
    lab.block();
    add(backlog.loop, 'event', { target: isLimited ? busyQueue() : undefined });
    lab.isClosed = true;
    lab.pass(100);
    lab.turn();
    expect(steps).toEqual([step]);
  });

  it('warns of the events that it abandons, and forgets their senders', () => {
    const queue = busyQueue();
    times(2, () => add(queue));
    times(2, () => lab.backlogs.abandon());
    expect(lab.warnings).toEqual([expect.stringMatching(/^GWYH_SHUTDOWN_BACKLOG_DROPPED Dropped 2 events whose/)]);
    expect([backlog.waiting.size, lab.timers.size, backlog.loadOf('a').room]).toEqual([0, 0, Infinity]);
  });

  it('does not start the event whose key a dropped one frees, and works again afterwards', () => {
    const [limit, key] = [busyQueue(), busyQueue()];
    backlog.add(limit, from('a'), 0, note('first'), key.end);
    add(key, 'second');
    backlog.clear();
    add(limit, 'third');
    limit.end();
    expect([steps, lab.timers.size]).toEqual([['dropped second', 'third'], 1]);
  });
});

describe('the backlog of queue groups', () => {
  let groups;

  function offer(queue, name, fields = {}) {
    const event = {
      from: { id: 'a' },
      wait: (_line, withdraw) => (event.withdraw = withdraw),
      handBack: mayStay => steps.push([name, mayStay]),
      drop: note(`dropped ${name}`),
      ...fields,
    };
    return groups.offer(queue, event, PAYLOAD_BYTES, note(name)) && event;
  }

  beforeEach(() => void (groups = lab.backlogs.createForGroups(lab.logger)));

  it('refuses events beyond its limit, and frees the room of a withdrawn one once', () => {
    const queue = busyQueue('mail', groups);
    const events = times(5, i => offer(queue, i));
    expect([events.indexOf(false), groups.bytes]).toEqual([4, 4_000]);
    times(2, events[1].withdraw);
    expect([groups.bytes, groups.waiting.size]).toEqual([3_000, 3]);
    queue.end();
    events[0].withdraw();
    expect([steps, groups.bytes, lab.behind]).toEqual([[0, 2, 3], 0, []]);
  });

  it('keeps watching the progress of a queue while its events wait', () => {
    const queue = busyQueue('mail', groups);
    offer(queue, 'waiting');
    lab.pass(500);
    expect(lab.timers.size).toBe(1);
    queue.end();
    lab.pass(100);
    expect(lab.timers.size).toBe(0);
  });

  it('hands back all events, or those that another member can run', () => {
    const queue = busyQueue('mail', groups);
    offer(queue, 'bound');
    offer(queue, 'movable', { hasOtherMember: true });
    groups.handBackMovable();
    groups.handBack(true);
    expect(steps).toEqual([
      ['movable', undefined],
      ['bound', true],
      ['movable', true],
    ]);
  });

  it('raises no `missed`, and keeps its events while the node closes', () => {
    lab.block();
    offer(groups.loop, 'late');
    lab.pass(5_000);
    lab.turn();
    offer(busyQueue('mail', groups), 'kept');
    lab.isClosed = true;
    lab.pass(200);
    expect(steps).toEqual(['late']);
    groups.clear();
    expect([steps, lab.missed]).toEqual([['late', 'dropped kept'], []]);
  });
});

describe('the load of a lane', () => {
  it('has the utilization of the busiest queue that is not stuck', () => {
    add(busyQueue());
    for (const limit of [2, 4]) backlog.createQueue('other', limit).begin();
    lab.pass(4_999);
    expect(backlog.loadOf('a').utilization).toBe(1);
    lab.pass(1);
    expect(backlog.loadOf('a').utilization).toBe(0.5);
  });

  it('combines its backlogs, and no others', () => {
    const listeners = lab.backlogs.createForListeners('', lab.logger);
    const channel = lab.backlogs.createForListeners('chat', lab.logger);
    const queue = busyQueue();
    times(2, () => add(queue));
    lab.block();
    // Listeners keep the default limit, although the server's is lower.
    times(5, () => add(listeners.loop, 'event', { to: listeners }));
    add(channel.loop, 'event', { to: channel });
    const load = { utilization: 1, waiting: 7, room: 0, isFull: true };
    expect([lab.backlogs.loadOf('a'), lab.backlogs.loadOf('a', 'other')]).toEqual([load, undefined]);
  });
});

it('held messages beyond the limit start at once, oldest first', () => {
  lab.block();
  times(4, i => lab.backlogs.hold('a', 2_000, { start: note(i) }));
  expect([steps, lab.scheduler.waitingSince('a')]).toEqual([[0, 1], lab.clock.now()]);
  lab.turn();
  expect(steps).toEqual([0, 1, 2, 3]);
});

describe('a listener', () => {
  let listeners, receiver;

  const eventOf = name => ({
    ...from('a'),
    payload: name,
    end: 10,
    copy: () => eventOf(`copy of ${name}`),
    release: note(`released ${name}`),
  });

  beforeEach(() => {
    const { parts } = new NodeCluster().create();
    const { channels } = parts;
    ({ listeners } = parts);
    parts.preambles.open('cache', undefined);
    listeners.channel('cache').add(() => steps.push('ahead cache'));
    const { scheduler, backlogs, logger } = lab;
    receiver = new ListenerBacklogs({ scheduler, backlogs, listeners, channels, logger });
    listeners.broadcastEvent.add(({ payload }) => steps.push(`server ${payload}`));
  });

  it('gets a copy of an event that had to wait, and counts in the load', () => {
    listeners.channel('chat').add(payload => steps.push(payload));
    receiver.deliver('chat', eventOf('x'));
    lab.block();
    receiver.deliver('chat', eventOf('y'));
    receiver.deliver('cache', new BroadcastEvent({ id: 'a' }, 1, 1, 'a', Uint8Array.of(1), 0, 1));
    expect(steps.splice(0)).toEqual(['x', 'released x', 'released y', 'ahead cache']);
    expect(lab.backlogs.loadOf('a', 'chat')).toMatchObject({ waiting: 1 });
    lab.turn();
    expect(steps).toEqual(['copy of y', 'released copy of y']);
  });

  it('that takes a whole slice makes the next event wait, which a shutdown drops', () => {
    listeners.broadcast.add(() => lab.pass(30));
    for (const name of 'xy') receiver.deliver('', eventOf(name));
    receiver.close();
    lab.turn();
    expect([steps, lab.missed.length]).toEqual([['server x', 'released x', 'server y', 'released y'], 1]);
  });

  it('is needed for an event to wait', () => {
    lab.block();
    receiver.deliver('', eventOf('x'));
    lab.turn();
    expect(steps).toEqual(['server x', 'released x']);
  });
});
