import { expect, it } from 'vitest';
import { describeValue } from '../../../lib/shared/errors.js';
import { cutText } from '../../../lib/shared/text-size.js';
import { decodeFailure, encodeFailure } from '../../../lib/runtime/messaging/group-messages.js';

const CHARACTERS = ['a', '😀', 'e\u0301', '🇩🇪', '🇫🇷', '👩‍👩‍👧', '\n', '👍🏽', '語', '❤️', 'z'];

it.each([
  ['code units', text => text.length],
  ['bytes', Buffer.byteLength],
])('keeps as many whole characters as fit each limit in %s', (_, sizeOf) => {
  const text = CHARACTERS.join('');
  const starts = ['', ...CHARACTERS.map((__, i) => CHARACTERS.slice(0, i + 1).join(''))];
  const limits = Array.from({ length: sizeOf(text) + 2 }, (__, i) => i);
  expect(limits.map(max => cutText(text, max, sizeOf))).toEqual(
    limits.map(max => starts.findLast(start => sizeOf(start) <= max)),
  );
});

it('log lines and the failures that a member reports end on a whole character', () => {
  const message = `x${'😀'.repeat(2_000)}`;
  expect(describeValue(message)).toBe(`"x${'😀'.repeat(99)}... (3802 more characters)"`);
  expect(decodeFailure(encodeFailure({ name: 'Error', message })).message).toBe(`x${'😀'.repeat(511)}`);
});
