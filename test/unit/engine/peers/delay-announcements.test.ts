import { expect, it } from 'vitest';
import { DelayAnnouncements } from '../../../../lib/engine/peers/delay-announcements.js';

it('a delay is announced when it begins or doubles, is repeated after 15 s, and is retracted 2 s after its end', () => {
  const announcements = new DelayAnnouncements();
  const bySecond = [0, 2, 3, 0, 2, ...Array(16).fill(4), 0, 0, 0, 0];
  const times = [...bySecond.keys()].filter(second => announcements.takeTurn(bySecond[second], 1_000 * second));
  expect(times).toEqual([1, 5, 20, 22]);
});

it('a fall to a quarter is announced after 2 s', () => {
  const announcements = new DelayAnnouncements();
  const bySecond = [8, 3, 3, 3, 2, 2, 2, 2];
  expect([...bySecond.keys()].filter(second => announcements.takeTurn(bySecond[second], 1_000 * second))).toEqual([
    0, 5,
  ]);
});
