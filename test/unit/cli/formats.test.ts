import { expect, it } from 'vitest';
import { printChecks } from '../../../lib/cli/cache/checks.js';
import {
  countInstances,
  describeMember,
  describePartition,
  warnOfOtherNamespaces,
} from '../../../lib/cli/cache/names.js';
import { formatDuration, messageOf, printTable, toJson } from '../../../lib/cli/output.js';
import { capturePrinted } from './printed.js';

it.each([
  [119_999, '119s'],
  [120_000, '2m'],
  [7_199_999, '119m'],
  [7_200_000, '2h'],
  [172_800_000, '2d'],
])('%i ms are shown as %s', (ms, text) => expect(formatDuration(ms)).toBe(text));

it('JSON shows nothing as null, and a regular expression as text', () => {
  expect([toJson(undefined), toJson([null, /a/g, 1.5])]).toEqual(['null', '[null,"/a/g",1.5]']);
});

it('an error without a message of its own, and a reply that is no error, are shown too', () => {
  expect([toJson(new RangeError()), messageOf({ code: 7 })]).toEqual([
    '{"name":"RangeError","message":""}',
    '{"code":7}',
  ]);
});

it('a table aligns its columns by their escaped text', () => {
  const { out } = capturePrinted();
  printTable(['A', 'LONG'], [['\n', 'b']]);
  expect(out).toEqual(['A   LONG', '\\n  b']);
});

it('a single instance and one without a service are named as such', () => {
  expect([countInstances(1), describeMember({ address: 'a:1' })]).toEqual(['1 instance', 'a:1']);
});

it.each([
  [[], /^Caches may miss invalidations: a member or seed does not answer/],
  [['a', 'b'], /Crashed or cut off: a, b\. /],
])('a partition with the lost addresses %j names each once', (lostAddresses, message) => {
  const cut = { state: 'partitioned', lostAddresses };
  expect(describePartition([undefined, { state: 'current' }, cut, cut])).toMatch(message);
});

it('five other namespaces are suggested at most, each once', () => {
  const { errors } = capturePrinted();
  const otherNamespaces = [[], [], ['a', 'b'], ['c'], ['d'], ['e'], ['f']];
  warnOfOtherNamespaces({ kind: 'key', name: 'k' }, [{}, { found: { otherNamespaces } }]);
  expect(errors.map(line => line.split('run the command ')[1])).toEqual([
    'without --namespace.',
    'with --namespace "a" --namespace "b".',
    ...[...'cde'].map(name => `with --namespace "${name}".`),
  ]);
});

const checks = (prefix, counts) => ({ prefix, matched: 0, explained: 0, wrong: 0, uncompared: 0, ...counts });

it('the checks are added up by service, worst first, with a warning of the instances that are left out', () => {
  const { out, errors } = capturePrinted();
  const rare = [checks('', { matched: 2 }), checks('m', { matched: 3 }), checks('u', { uncompared: 1 })];
  printChecks([
    { service: 'shop', checksByPrefix: [...rare, checks('e', { explained: 1 }), checks('w', { wrong: 1 })] },
    { service: 'shop', checksByPrefix: [checks('', { matched: 2 })] },
    { service: 'blog', checksByPrefix: [checks('w', { wrong: 5 })] },
    { service: 'blog', checksByPrefix: null },
    { service: 'blog' },
  ]);
  expect(out.map(line => line.replace(/ +/g, ' '))).toEqual([
    '',
    'SERVICE PREFIX MATCHED EXPLAINED WRONG UNCOMPARED',
    'shop w 0 0 1 0',
    'shop e 0 1 0 0',
    'shop u 0 0 0 1',
    'shop - 4 0 0 0',
    'shop m 3 0 0 0',
    'blog w 0 0 5 0',
  ]);
  expect(errors).toEqual([expect.stringContaining('leave out 1 of the instances')]);
});

it('a prefix with a wrong value keeps its name among too many prefixes', () => {
  const { out } = capturePrinted();
  const fine = Array.from({ length: 100 }, (_, i) => checks(`p${i}`, { matched: 1 }));
  printChecks([{ service: 'shop', checksByPrefix: [...fine, checks('price', { wrong: 1 })] }]);
  expect(out[2]).toMatch(/^shop +price /);
});

it('nothing is printed about checks without verify', () => {
  const printed = capturePrinted();
  printChecks([{ service: 'shop' }]);
  expect(printed).toEqual({ out: [], errors: [] });
});
