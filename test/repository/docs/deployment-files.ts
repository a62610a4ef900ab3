import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';

export const read = name =>
  readFileSync(new URL(`../../../docs/operations/deployment/${name}`, import.meta.url), 'utf8');
const hasLabels = (pod, labels = {}) => Object.entries(labels).every(([key, value]) => pod.labels[key] === value);

/** The services of a file, each with its environment and key, and how names resolve and datagrams pass among them. */
export function readKubernetes(text, namespace = 'shop') {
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

export function readCompose(text) {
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

export function readPm2(text) {
  const module = {};
  new Function('module', '__dirname', text)(module, '/srv/app');
  return { members: module.exports.apps.map(app => ({ ...app, environment: app.env })) };
}
