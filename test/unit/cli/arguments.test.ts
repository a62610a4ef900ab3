import { expect, it } from 'vitest';
import { collect, collectPair, integerIn, parseDuration } from '../../../lib/cli/arguments.js';
import { addressOptions } from '../../../lib/cli/visit.js';

it.each([
  ['1ms', 1],
  ['1.5s', 1_500],
  ['60m', 3_600_000],
])('the duration %s is %i ms', (text, ms) => expect(parseDuration(text)).toBe(ms));

it.each(['0s', '0.4ms', '3600001ms', '1h'])('the duration %s is refused', text => {
  expect(() => parseDuration(text)).toThrow('at most an hour');
});

it('a whole number may equal its bounds', () => {
  expect(['2', '9'].map(integerIn(2, 9))).toEqual([2, 9]);
});

it.each(['1', '10', '2.5', '0x5'])('%s is no whole number from 2 to 9', text => {
  expect(() => integerIn(2, 9)(text)).toThrow('from 2 to 9');
});

it('a repeated option keeps its earlier values', () => {
  expect(collect('b', collect('a'))).toEqual(['a', 'b']);
  expect(collectPair('b=c=d', collectPair('a='))).toEqual({ a: '', b: 'c=d' });
});

it('--bind, --advertise and --peers win over the variables', () => {
  const flags = { bind: '10.0.0.2:1', advertise: '10.0.0.3:2', peers: 'seed' };
  expect(addressOptions(flags, { GWYH_BIND: '10.0.0.1:7000' })).toEqual(flags);
});

it.each([
  [{ GWYH_BIND: '10.0.0.1:0' }, undefined],
  [{ GWYH_BIND: '10.0.0.1:7000', GWYH_PEERS: ' ' }, '10.0.0.1:7000'],
])('with %j, the default seed is %s', (environment, peers) => {
  expect(addressOptions({}, environment).peers).toBe(peers);
});
