import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';

const SERVICES = ['gateway', 'orders', 'billing'];
const DEFAULT_PORT = '6969';

const read = name => readFileSync(new URL(`../../../docs/operations/deployment/${name}`, import.meta.url), 'utf8');
const hasLabels = (pod, labels = {}) => Object.entries(labels).every(([key, value]) => pod.labels[key] === value);

/** The services of a file, each with its environment and key, and how names resolve and datagrams pass among them. */
function readKubernetes(text, namespace = 'shop') {
  const fields = { 'metadata.namespace': namespace };
  const objects = parseAllDocuments(text).map(document => document.toJS());
  const all = kind => objects.filter(object => object.kind === kind);
  const find = (kind, name) => all(kind).find(({ metadata }) => metadata.name === name);
  const policies = type => all('NetworkPolicy').filter(({ spec }) => spec.policyTypes.includes(type));
  const members = all('Deployment').map(({ spec: { template } }) => {
    const [{ env, envFrom = [], volumeMounts }] = template.spec.containers;
    const shared = envFrom.map(({ configMapRef }) => find('ConfigMap', configMapRef.name).data);
    const own = env.map(({ name, value, valueFrom }) => ({ [name]: value ?? fields[valueFrom.fieldRef.fieldPath] }));
    const environment = Object.assign({}, ...shared, ...own);
    const mount = volumeMounts.find(({ mountPath }) => environment.GWYH_KEYS_FILE.startsWith(`${mountPath}/`));
    const key = template.spec.volumes.find(({ name }) => name === mount?.name)?.secret.secretName;
    return { labels: template.metadata.labels, environment, key };
  });
  function resolve(name) {
    const spec = find('Service', name)?.spec;
    if (spec?.clusterIP !== 'None' || !spec.publishNotReadyAddresses) return [];
    return members.filter(pod => hasLabels(pod, spec.selector));
  }
  function passes(sender, receiver, udpPort) {
    expect(policies('Egress')).toEqual([]);
    const applying = policies('Ingress').filter(({ spec }) => hasLabels(receiver, spec.podSelector.matchLabels));
    const allows = ({ from, ports }) =>
      (from?.some(({ podSelector }) => hasLabels(sender, podSelector.matchLabels)) ?? true) &&
      (ports?.some(({ protocol, port = udpPort }) => protocol === 'UDP' && String(port) === udpPort) ?? true);
    return applying.length === 0 || applying.some(({ spec }) => spec.ingress.some(allows));
  }
  return { members, resolve, passes };
}

function readCompose(text) {
  const { services, secrets } = parse(text, { merge: true });
  const members = Object.entries(services).map(([name, service]) => {
    const { environment, networks = { default: {} } } = service;
    const secret = service.secrets.find(each => environment.GWYH_KEYS_FILE === `/run/secrets/${each}`);
    const names = [name, ...Object.values(networks).flatMap(({ aliases = [] }) => aliases)];
    return { names, networks: Object.keys(networks), environment, key: secrets[secret]?.file };
  });
  return {
    members,
    resolve: name => members.filter(({ names }) => names.includes(name)),
    passes: (sender, receiver) => sender.networks.some(network => receiver.networks.includes(network)),
  };
}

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
