import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { read, readCompose, readKubernetes, readPm2 } from './deployment-files.js';

const SERVICES = ['gateway', 'orders', 'billing'];
const DEFAULT_PORT = '6969';

function problemsOf({ members, resolve, passes }) {
  const problems = new Set();
  for (const one of members) {
    const [seedName, seedPort] = one.environment.GWYH_PEERS.split(':');
    for (const other of members) {
      const port = other.environment.GWYH_BIND?.split(':').at(-1) ?? DEFAULT_PORT;
      if (!resolve(seedName).includes(other) || seedPort !== port) problems.add('separate seeds');
      if (!passes(one, other, port)) problems.add('blocked');
      if (one.key === undefined || one.key !== other.key) problems.add('separate keys');
      if (one.environment.GWYH_CLUSTER !== other.environment.GWYH_CLUSTER) problems.add('separate clusters');
    }
  }
  return [...problems];
}

describe.each([
  {
    file: 'kubernetes.yaml',
    readFile: readKubernetes,
    faults: [
      ['selector: { gwyh-cluster: shop }', 'selector: { app: orders }', 'separate seeds'],
      ['clusterIP: None', '', 'separate seeds'],
      ['shop-gossip:6969', 'shop-gossip:7000', 'separate seeds'],
      ['            matchLabels: { gwyh-cluster: shop }', '            matchLabels: { app: orders }', 'blocked'],
      ['- { protocol: UDP }', '- { protocol: TCP }', 'blocked'],
      ['secretName: shop-gossip', 'secretName: gateway', 'separate keys'],
    ],
  },
  {
    file: 'compose.yaml',
    readFile: readCompose,
    faults: [
      ['shop-gossip:6969', 'orders:6969', 'separate seeds'],
      ['  billing:\n', '  billing:\n    networks: { back: { aliases: [shop-gossip] } }\n', 'blocked'],
      ['GWYH_SERVICE: orders', 'GWYH_SERVICE: orders, GWYH_CLUSTER: orders', 'separate clusters'],
    ],
  },
])('$file', ({ file, readFile, faults }) => {
  it('gives a gateway and two services the same seeds, key and cluster, and lets each reach the others', () => {
    const deployment = readFile(read(file));
    expect(deployment.members.map(({ environment }) => environment.GWYH_SERVICE)).toEqual(SERVICES);
    expect(problemsOf(deployment)).toEqual([]);
  });

  it.each(faults)('would fail that check with %j changed to %j', (text, fault, problem) => {
    expect(problemsOf(readFile(read(file).replace(text, fault)))).toEqual([problem]);
  });
});

it('kubernetes.yaml names the cluster after its namespace', () => {
  const { members } = readKubernetes(read('kubernetes.yaml'), 'staging');
  expect(members.map(({ environment }) => environment.GWYH_CLUSTER)).toEqual(['staging', 'staging', 'staging']);
});

it('kubernetes.yaml keeps the datagrams of other pods out', () => {
  const { members, passes } = readKubernetes(read('kubernetes.yaml'));
  expect(members.map(pod => passes({ labels: {} }, pod, DEFAULT_PORT))).toEqual([false, false, false]);
});

describe('all Deployments of kubernetes.yaml', () => {
  const containers = parseAllDocuments(read('kubernetes.yaml'))
    .map(document => document.toJS())
    .filter(({ kind }) => kind === 'Deployment')
    .map(({ spec }) => spec.template.spec.containers[0]);

  it('pause for 5 s before they stop', () => {
    expect(containers.map(({ lifecycle }) => lifecycle.preStop.sleep.seconds)).toEqual([5, 5, 5]);
  });

  it.each([
    ['startupProbe', '/health'],
    ['readinessProbe', '/health/ready'],
    ['livenessProbe', '/health'],
  ])('send their %s to %s', (probe, path) => {
    expect(containers.map(container => container[probe].httpGet.path)).toEqual([path, path, path]);
  });
});

it('each file allows the time to stop that the manual asks for', () => {
  const manual = readFileSync(new URL('../../../docs/how-it-works.md', import.meta.url), 'utf8');
  const pods = parseAllDocuments(read('kubernetes.yaml')).flatMap(
    document => document.toJS().spec?.template?.spec ?? [],
  );
  const { services } = parse(read('compose.yaml'), { merge: true });
  const seconds = [
    ...pods.map(pod => pod.terminationGracePeriodSeconds - pod.containers[0].lifecycle.preStop.sleep.seconds),
    ...Object.values(services).map(service => parseInt(service.stop_grace_period)),
    ...readPm2(read('ecosystem.config.cjs')).members.map(app => app.kill_timeout / 1_000),
  ];
  expect(seconds).toHaveLength(7);
  expect(Math.min(...seconds)).toBeGreaterThanOrEqual(Number(/Allow (\d+) s for a shutdown/.exec(manual)[1]));
});
