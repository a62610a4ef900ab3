import { expect, it } from 'vitest';
import { checkHandshake, checkOtherSeeds, checkSeeds } from '../../../lib/cli/doctor/join-checks.js';
import { checkPaths, PathTests } from '../../../lib/cli/doctor/path-checks.js';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const linesOf = findings => findings.map(({ level, check, message }) => `${level} ${check}: ${message}`);
const names = (length: number) => Array.from({ length }, (_, i) => String(i));

it.each([
  [['a', 'b'], 'ok dns: Seeds: a, b.'],
  [[], 'fail dns: No seed resolved to an address.'],
])("with the seeds %j, the warnings of the doctor's node come before the verdict", (seeds, verdict) => {
  expect(linesOf(checkSeeds({ seeds }, ['A name in "peers" is unknown.', 'Cannot send.']))).toEqual([
    'warn dns: A name in "peers" is unknown.',
    'warn local: Cannot send.',
    verdict,
  ]);
});

it.each([
  [{ isReady: true }, {}, 'Joined cluster "shop" with key fingerprint k1.'],
  [{ isReady: true, keyFingerprints: [] }, {}, 'Joined cluster "shop" with no key.'],
  [{ keyFingerprints: [] }, {}, 'No key is set'],
  [{ keyFingerprints: [], seeds: ['10.0.0.1:6969', '127.0.0.1:6969'] }, {}, 'No seed answered.'],
  [{ keyFingerprints: [], seeds: ['[::1]:6969'] }, {}, 'No seed answered.'],
  [{}, { datagramsReceived: 1 }, 'Datagrams arrived, but no handshake completed.'],
  [{}, { sendErrors: 1 }, 'could not send 1 datagram.'],
])('the handshake of a node with %j and the metrics %j gives "%s"', (own, counts, message) => {
  const metrics = { members: 0, datagramsReceived: 0, sendErrors: 0, ...counts };
  const status = { isReady: false, metrics, keyFingerprints: ['k1', 'k2'], clock: 0, seeds: ['10.0.0.1:6969'], ...own };
  expect(checkHandshake(status, 'shop').message).toContain(message);
});

it.each([
  [1, []],
  [8, ['warn handshake: Seeds that do not answer: 1.']],
  [11, ['warn handshake: Seeds that do not answer: 1. 3 more were not tried.']],
])('of %i further seeds, eight are tried at most', async (count, lines) => {
  const tried = [];
  const findings = await checkOtherSeeds(names(count), async seed => tried.push(seed) && seed !== '1');
  expect([linesOf(findings), tried]).toEqual([lines, names(Math.min(count, 8))]);
});

it.each([
  [1, '0', []],
  [4, '2', ['3', '0', '1']],
  [100, '50', ['74', '98', '22', '46']],
])('among %i members, the paths from member %s lead to this host and to %j', async (count, from, targets) => {
  const members = names(count).map(id => ({ id }));
  const cluster = new NodeCluster();
  const [node] = await cluster.add(1);
  const paths = new PathTests(new GwyhInspector(node), 'self', members);
  paths.from(from);
  const results = await cluster.outcome(paths.results());
  expect(new Set(results.map(({ state }) => state))).toEqual(new Set(['untested']));
  expect(results.map(({ ends }) => ends)).toEqual([
    ...names(count).map(to => ['self', to]),
    ...['self', ...targets].map(to => [from, to]),
  ]);
});

it.each([
  [
    ['ok', 'untested'],
    [
      'ok reachability: Members that answer: 1, on all 1 tested paths.',
      'warn reachability: Could not test a -> this host.',
      'ok datagrams: Full datagrams pass on 1 paths.',
    ],
  ],
  [
    ['narrow', 'ok'],
    [
      'ok reachability: Members that answer: 1, on all 2 tested paths.',
      'fail datagrams: Small datagrams pass, but those of 1,200 bytes do not: this host -> a.',
    ],
  ],
  [['unreachable', 'unreachable'], ['fail reachability: No answer on 2 of 2 paths: this host -> a, a -> this host.']],
])('paths to and from a member that are %j give their findings', (states, lines) => {
  const member = { id: 'a', address: 'a' };
  const results = [
    { ends: ['self', 'a'], state: states[0] },
    { ends: ['a', 'self'], state: states[1] },
  ];
  expect(linesOf(checkPaths(results, 'self', [{ member }]))).toEqual(lines);
});
