import { expect, it } from 'vitest';
import { ReceivedMessages } from '../../../../lib/runtime/preambles/received-messages.js';

it('each number is settled once, in any order', () => {
  const received = new ReceivedMessages();
  const numbers = [3, 7, 1, 5, 4, 2];
  expect(numbers.filter(number => received.settle(number))).toEqual(numbers);
  expect(numbers.filter(number => received.settle(number))).toEqual([]);
  expect(received.settledUpTo).toBe(5);
});

it('settling up to a number joins the ranges that it reaches, and keeps later gaps', () => {
  const received = new ReceivedMessages();
  for (const number of [2, 5, 6, 8]) received.settle(number);
  received.settleUpTo(4);
  received.settleUpTo(1);
  expect(received.settledUpTo).toBe(6);
  expect([7, 8].map(number => received.settle(number))).toEqual([true, false]);
});

it('a reported loss settles the messages that were known before it, and no later one', () => {
  const received = new ReceivedMessages();
  received.learnOf(10, 50, 0);
  received.learnOf(12, 150, 100);
  expect([received.settledUpTo, received.highest]).toEqual([10, 12]);
});

it('beyond its limit of ranges, a number is forgotten instead of a gap being settled', () => {
  const received = new ReceivedMessages();
  for (let number = 2; number <= 2_000; number += 2) received.settle(number);
  expect([2, 3, 1_999, 2_000].map(number => received.settle(number))).toEqual([false, true, true, true]);
});
