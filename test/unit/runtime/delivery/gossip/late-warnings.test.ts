import { beforeEach, expect, it } from 'vitest';
import { Flag, QUEUED } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { Lab } from '../../node-lab.js';

let lab, listener;
beforeEach(() => {
  lab = new Lab();
  listener = lab.add();
  queueEvent();
});

/** The links take notices, and no further event. */
function queueEvent() {
  lab.roomForEvents = 0;
  lab.gossip();
}

function send(count) {
  lab.roomForEvents = count;
  lab.queue.retry();
}

function countAfter(ms) {
  lab.pass(ms);
  return listener.take().length;
}

it('one warning after 6 s stands for all events that are queued by then', () => {
  expect(countAfter(5_999)).toBe(0);
  queueEvent();
  lab.pass(1);
  expect(listener.take()).toMatchObject([{ flags: Flag.late, previous: QUEUED, count: 0 }]);
  expect(countAfter(20_000)).toBe(0);
});

it.each([0, 1, 2])('a later event gets a warning of its own, after %i earlier ones have left', count => {
  lab.pass(6_000);
  queueEvent();
  if (count === 2) queueEvent();
  send(count);
  expect([5_999, 1].map(countAfter)).toEqual([1, 1]);
});

it('the time without a connection does not count', () => {
  listener.become('down');
  lab.pass(10_000);
  listener.become('up');
  expect([5_999, 1].map(countAfter)).toEqual([0, 1]);
});

it('an event that has left draws no warning, and leaves no timer', () => {
  send(1);
  expect([countAfter(60_000), lab.isIdle]).toEqual([0, true]);
});
