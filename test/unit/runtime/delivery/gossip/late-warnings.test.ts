import { beforeEach, expect, it } from 'vitest';
import { LateWarnings } from '../../../../../lib/runtime/delivery/gossip/late-warnings.js';
import { Lane } from '../../../../../lib/runtime/delivery/log/lane.js';
import { EventsDecoder, Flag, QUEUED } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { Clock, Lab, times } from '../lab.js';

const lane = new Lane('', 0);
let clock, sent, isConnected, warnings;
beforeEach(() => {
  [clock, sent, isConnected] = [new Clock(), [], true];
  const send = (_to, _kind, id, body) => sent.push(new EventsDecoder().decode(id, body));
  warnings = new LateWarnings(clock.scheduler, { send }, () => isConnected);
  warnings.recordQueued(lane);
});
const countAfter = ms => [clock.pass(ms), sent.splice(0).length][1];

it('one warning after 6 s stands for all events that are queued by then', () => {
  expect(countAfter(5_999)).toBe(0);
  warnings.recordQueued(lane);
  clock.pass(1);
  expect(sent.splice(0)).toMatchObject([{ flags: Flag.late, previous: QUEUED, count: 0 }]);
  expect(countAfter(20_000)).toBe(0);
});

it.each([0, 1, 2])('a later event gets a warning of its own, after %i earlier ones have left', count => {
  clock.pass(6_000);
  times(count === 2 ? 2 : 1, () => warnings.recordQueued(lane));
  times(count, () => warnings.recordSent(lane));
  expect([5_999, 1].map(countAfter)).toEqual([1, 1]);
});

it('the time without a connection does not count', () => {
  isConnected = false;
  clock.pass(10_000);
  isConnected = true;
  expect([5_999, 1].map(countAfter)).toEqual([0, 1]);
});

it('an event that has left draws no warning, and leaves no timer', () => {
  warnings.recordSent(lane);
  expect([countAfter(10_000), clock.isIdle]).toEqual([0, true]);
});

it.each([
  [false, 1],
  [true, 0],
])('a listener is warned of an event in the send queue unless that is sent in time: %s', (isSent, count) => {
  const lab = new Lab();
  const listener = lab.add();
  lab.areLinksFull = true;
  lab.gossip();
  if (isSent) lab.openLinks();
  lab.pass(6_000);
  lab.openLinks();
  expect(listener.take()).toHaveLength(count);
});
