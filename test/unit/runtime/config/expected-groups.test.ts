import { expect, it } from 'vitest';
import { listExpectations, parseExpectedGroups } from '../../../../lib/runtime/config/expected-groups.js';
import { parseQueue } from '../../../../lib/runtime/config/queue.js';

const parse = value => parseExpectedGroups(value, 'groups');

it.each([
  { mail: ['a', 'b'] },
  { '"mail"': 'a, b,' },
  { mail: '[a; b]' },
  { mail: '["a","b"]' },
  { mail: { patterns: 'a\nb', waitMs: '', service: null } },
  ` '{"mail":["a","b"]}'\n`,
])('expected groups are read from %j', value => {
  expect(parse(value)).toEqual({ mail: { patterns: ['a', 'b'] } });
});

it.each([
  ['mail', /"groups".*an object with the patterns/],
  [['mail'], /"groups".*an object with the patterns/],
  [{ '': 'a' }, /name of a queue group/],
  [{ mail: 'a', ' mail': 'b' }, /occurs twice/],
  [{ mail: { cmd: 'send' } }, /"groups.mail.cmd".*no such option/],
  [{ mail: [] }, /"groups.mail".*list the patterns/],
  [{ mail: {} }, /"groups.mail.patterns".*list the patterns/],
  [{ mail: 'a b' }, /commas between patterns/],
  [{ mail: '{"cmd":1}' }, /commas between patterns/],
  [{ mail: [''] }, /"groups.mail\[0]".*a string, a number/],
  [{ mail: ['a', Infinity] }, /"groups.mail\[1]"/],
  [{ mail: { patterns: 'a', waitMs: 0 } }, /"groups.mail.waitMs"/],
  [{ mail: { patterns: 'a', service: 7 } }, /"groups.mail.service"/],
])('the expected groups %j are refused', (value, message) => {
  expect(() => parse(value)).toThrow(message);
});

it('each pattern is expected with the settings of its group, whatever happens to the given list', () => {
  const patterns = ['a b', 7, { cmd: 'send' }];
  const groups = parse({ mail: { patterns, waitMs: '2s', service: '"shop"' } });
  patterns.pop();
  const settings = { group: 'mail', waitMs: 2_000, service: 'shop' };
  expect(listExpectations(groups, JSON.stringify)).toEqual([
    { ...settings, pattern: '"a b"', isText: true },
    { ...settings, pattern: '7', isText: false },
    { ...settings, pattern: '{"cmd":"send"}', isText: false },
  ]);
});

it.each([false, 'false', '""'])('the queue %j is no group', value => {
  expect(parseQueue(value, 'queue')).toBe(false);
});

it.each([true, 'a\nb', 'é'.repeat(128)])("invalid queue %# is refused, with its handler's pattern", value => {
  expect(() => parseQueue(value, 'queue')).toThrow(/255 bytes.*no group\.$/);
  expect(() => parseQueue(value, 'queue', 'order')).toThrow('It is set on the handler of "order".');
});
