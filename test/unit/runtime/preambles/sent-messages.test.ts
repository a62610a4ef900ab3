import { beforeEach, expect, it } from 'vitest';
import { decodePreamble, readTrailer } from '../../../../lib/runtime/preambles/preamble-codec.js';
import { SentMessages } from '../../../../lib/runtime/preambles/sent-messages.js';

let sent;
beforeEach(() => (sent = new SentMessages('news')));

function add(count, bytes = 1, now = 0) {
  for (let i = 0; i < count; i++) sent.add(new Uint8Array(bytes), now);
}

/** For each preamble, the number before the repeated messages and how many those are. */
const shapes = preambles => preambles.map(decodePreamble).map(each => [each.previous.number, each.payloads.length]);
const take = (repeat = 'all', now = 0) => shapes(sent.takeForMember('m', repeat, now));

it('each message ends with the number and the age of the one before it', () => {
  const messages = [100, 130, 137].map(now => sent.add(Uint8Array.of(7), now));
  expect(messages.map(each => readTrailer(each, 0, each.length))).toEqual([
    { number: 0, ageMs: 0, start: 1 },
    { number: 1, ageMs: 30, start: 1 },
    { number: 2, ageMs: 7, start: 1 },
  ]);
});

it('a lane that has had all earlier messages needs none that were gossiped since', () => {
  add(3);
  sent.takeForLane('a', 'all', 0);
  for (let i = 0; i < 2; i++) {
    add(1);
    sent.markGossiped();
  }
  expect([sent.hasNewsForLane('a'), sent.hasNewsForLane('b')]).toEqual([false, true]);
});

// Each message takes two bytes for its length.
it.each([
  ['none', 3, 1, '3+0'],
  ['latest', 3, 126, '1+2'],
  ['latest', 3, 127, '2+1'],
  ['all', 3, 438, '0+2 2+1'],
  ['all', 2, 439, '0+1 1+1'],
  ['all', 1, 878, '0+1'],
  ['all', 1, 879, '1+0'],
])('repeating %s of %i messages of %i bytes makes the preambles %s', (repeat, count, bytes, expected) => {
  add(count, bytes);
  expect(take(repeat).map(shape => shape.join('+'))).toEqual(expected.split(' '));
});

it('only the last 64 KiB are repeated', () => {
  add(130, 510);
  const preambles = take();
  expect([preambles.length, preambles[0]]).toEqual([128, [2, 1]]);
});

it.each([
  [2_099, 0, 2],
  [2_100, 1, 1],
  [2_500, 2, 0],
])('at %i ms, %i messages from 100 and 500 ms are too old to be repeated', (now, old, repeated) => {
  add(1, 1, 100);
  add(1, 1, 500);
  expect(take('all', now)).toEqual([[old, repeated]]);
});

it.each([700, 5_000])('at %i ms, a preamble tells the age of the message that it does not repeat', now => {
  add(1, 1, 100);
  add(1, 1, 500);
  expect(decodePreamble(sent.takeForMember('m', 'none', now)[0]).previous).toEqual({ number: 2, ageMs: now - 500 });
});
