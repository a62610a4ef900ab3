import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import {
  eventually,
  INSTANCE,
  startCluster,
  startInstance,
  startProcess,
  untilMembers,
} from '../../integration/operations/instances.js';

const KEY = `hex:${'a'.repeat(64)}`;
let directory;
const file = name => join(directory, name);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'gwyh-deployment-'));
  cpSync(join(import.meta.dirname, '../../../docs/operations/deployment'), directory, { recursive: true });
  writeFileSync(file('gwyh-keys'), `${KEY}\n`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
});

/** Rejects unless the command succeeds. HOME is replaced, so that no program sees the user's own configuration. */
async function run(command) {
  const env = { PATH: process.env.PATH, HOME: directory, PM2_DISCRETE_MODE: 'true', PM2_DISABLE_VERSION_CHECK: 'true' };
  return (await promisify(execFile)('sh', ['-c', command], { cwd: directory, env })).stdout;
}

function startDns(...ports) {
  return startProcess(
    'dnsmasq',
    [
      ...'--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/internal/'.split(' '),
      '--listen-address=127.0.0.1',
      '--host-record=app-1.internal,app-2.internal,127.0.0.1',
      '--srv-host=_gossip._udp.app.internal,gone.internal,7000',
      ...ports.map(port => `--srv-host=_gossip._udp.app.internal,app-1.internal,${port}`),
    ],
    {},
    'ignore',
  );
}

it('dnsmasq: a node follows SRV records that appear and change, through a search domain', async () => {
  const [joiner, a, b] = await Promise.all([{ GWYH_PEERS: 'srv:_gossip._udp.app' }, {}, {}].map(startInstance));
  await eventually(async () => expect(String((await joiner('state')).logs)).toContain('Cannot resolve the peer "srv:'));
  // Nothing listens on port 7001, so the node keeps resolving often.
  const dns = startDns((await a('state')).port, 7001);
  await untilMembers(joiner, 1);
  dns.kill();
  await once(dns, 'exit');
  startDns((await b('state')).port);
  await untilMembers(joiner, 2);
});

it('promtool accepts the metrics, which include all that the alerts use', async () => {
  const [instance] = await startCluster([{}, {}]);
  await instance('checkout');
  await instance('provoke');
  const metrics = await instance('metrics');
  writeFileSync(file('metrics'), metrics);
  expect(await run('promtool check metrics < metrics 2>&1')).toBe('');
  for (const name of readFileSync(file('alerts.yaml'), 'utf8').match(/gwyh_(?!cluster|service)\w+/g))
    expect(metrics).toContain(`\n# TYPE ${name} `);
});

it('promtool accepts the alerts, and each fires when it should', async () => {
  expect(await run('promtool check rules alerts.yaml')).toContain('17 rules found');
  expect(await run(`promtool test rules '${import.meta.dirname}/alerts.test.yaml'`)).toContain('SUCCESS');
});

it('the query for an autoscaler counts the events of one group that wait or run', async () => {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/operations/monitoring.md'), 'utf8');
  const [, expr] = /```promql\n(.+)\n/.exec(page);
  const input = Object.entries({
    'gwyh_delivery_waiting{instance="a",queue="billing"}': '_ 30',
    'gwyh_delivery_waiting{instance="a",queue="mail"}': '_ 500',
    'gwyh_pattern_open{instance="a",queue="billing",kind="event",direction="handled"}': '_ 10',
    'gwyh_pattern_open{instance="b",queue="billing",kind="event",direction="handled"}': '_ 5',
  }).map(([series, values]) => ({ series, values }));
  const checks = [0, 45].map((value, i) => ({ expr, eval_time: `${i}m`, exp_samples: [{ labels: '{}', value }] }));
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: checks }];
  writeFileSync(file('query.json'), JSON.stringify({ tests }));
  expect(await run('promtool test rules query.json')).toContain('SUCCESS');
});

it('PM2 starts and reloads three workers, which leave gracefully', async () => {
  startDns();
  mkdirSync(file('dist'));
  writeFileSync(file('dist/main.js'), `import(${JSON.stringify(INSTANCE)});`);
  onTestFinished(() => run('pm2 kill'));
  const observer = await startInstance({ GWYH_KEYS: KEY, GWYH_CLUSTER: 'shop', GWYH_PEERS: 'app-1.internal' });
  await run('pm2 start ecosystem.config.cjs');
  await untilMembers(observer, 3);
  await eventually(async () => expect(await observer('services')).toEqual(['app', 'app', 'app']));
  await observer('start');
  await run('pm2 reload app');
  await observer('stop');
  await eventually(async () => {
    const state = await observer('state');
    expect(state).toMatchObject({ members: 3, missed: 0, broadcastsUndelivered: 0, broadcastsUnconfirmed: 0 });
    expect(state.logs.filter(line => line === 'left' || line === 'down')).toEqual(['left', 'left', 'left']);
  });
});

it('Compose accepts its file', async () => {
  const { services } = JSON.parse(await run('docker-compose --project-name test config --format json'));
  expect(Object.keys(services).sort()).toEqual(['billing', 'gateway', 'orders']);
  for (const { build, environment, networks, secrets } of Object.values(services)) {
    expect(join(build.context, build.dockerfile)).toBe(file('Dockerfile'));
    expect(environment.GWYH_KEYS_FILE).toBe(secrets[0].target);
    expect(environment.GWYH_PEERS).toBe(`${networks.default.aliases[0]}:6969`);
  }
});

it('a Kubernetes API server accepts the manifests', async () => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(file('key.pem'), privateKey.export({ type: 'sec1', format: 'pem' }));
  writeFileSync(file('tokens'), 'test,test,test\n');
  startProcess('etcd', [`--data-dir=${file('etcd')}`], {}, 'ignore');
  startProcess(
    'kube-apiserver',
    [
      '--etcd-servers=http://127.0.0.1:2379',
      '--bind-address=127.0.0.1',
      '--advertise-address=127.0.0.1',
      '--endpoint-reconciler-type=none',
      '--service-account-issuer=test',
      `--service-account-key-file=${file('key.pem')}`,
      `--service-account-signing-key-file=${file('key.pem')}`,
      `--token-auth-file=${file('tokens')}`,
      `--cert-dir=${directory}`,
    ],
    {},
    'ignore',
  );
  const kubectl = 'kubectl --server=https://127.0.0.1:6443 --certificate-authority=apiserver.crt --token=test';
  await eventually(() => run(`${kubectl} get namespace default`));
  const output = await run(`${kubectl} apply --validate=strict --warnings-as-errors -f kubernetes.yaml`);
  expect(output.match(/ created$/gm)).toHaveLength(7);
});
