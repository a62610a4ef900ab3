// Stands in for Docker Compose, with one service of the manual's file. A hosts file takes the place of Docker's DNS.
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { buildImage } from './dockerfile.mjs';
import { bind, checkRunc, Container } from './runc.mjs';

const DEPLOYMENT = join(import.meta.dirname, '../../../docs/operations/deployment');
const TEXT = readFileSync(join(DEPLOYMENT, 'compose.yaml'), 'utf8');
const { services, secrets: secretFiles } = parse(TEXT, { merge: true });
const { build, deploy, environment, init, networks, secrets, stop_grace_period, ...unknown } = services.orders;
assert.deepEqual(unknown, {}, 'The stand-in for Compose does not know these settings.');

export const REPLICAS = deploy.replicas;
export const MEMORY_BYTES = 256 * 2 ** 20;
/** The file sets no limits, but many who deploy it do. */
const RESOURCES = { memory: { limit: MEMORY_BYTES }, cpu: { quota: 50_000, period: 100_000 } };
const SUBNET = '172.18.0';

/** Every replica that has started. */
export const replicas = [];
const shell = script => execSync(`set -e\n${script}`);

/** Creates the network, the key and the image, and returns the image. */
export async function prepare() {
  assert.equal(process.pid, 1, 'This needs namespaces of its own. Run: npm run test:system -- containers');
  await checkRunc(RESOURCES);
  shell(`
    mount -t tmpfs tmpfs /run
    ip link add name shop address 02:00:00:00:00:01 type bridge
    ip address add ${SUBNET}.1/24 dev shop
    ip link set shop up`);
  shell(/^# +(echo .+)$/m.exec(TEXT)[1]);
  // The tutorial's database.
  writeFileSync('prices.json', JSON.stringify({ tea: 0 }));
  chmodSync('prices.json', 0o666);
  return buildImage(join(DEPLOYMENT, build.context, build.dockerfile), build.context);
}

export function startReplica(image) {
  const name = `replica${replicas.length}`;
  const address = `${SUBNET}.${replicas.length + 2}`;
  shell(`
    ip netns add ${name}
    ip link add name ${name} type veth peer name eth0 netns ${name}
    ip link set ${name} master shop up
    ip -netns ${name} address add ${address}/24 dev eth0
    ip -netns ${name} link set eth0 up
    ip -netns ${name} link set lo up`);
  writeHosts(address);

  const mounts = [
    bind('hosts', '/etc/hosts'),
    bind('docker-init', '/sbin/docker-init'),
    bind('prices.json', join(image.cwd, 'prices.json'), 'rw'),
    ...secrets.map(secret => bind(secretFiles[secret].file, `/run/secrets/${secret}`)),
  ];
  const command = init ? ['/sbin/docker-init', '--', ...image.command] : image.command;
  // The checks read the members' states from the log.
  const env = { ...environment, NODE_DEBUG: 'gwyh', NO_COLOR: 1 };
  const settings = { env, mounts, network: `/run/netns/${name}`, resources: RESOURCES };
  const replica = Object.assign(new Container(image, command, settings), { address, isRunning: true });
  replica.exited = replica.exited.finally(() => {
    replica.isRunning = false;
    shell(`ip link delete ${name}`);
    writeHosts();
  });
  replicas.push(replica);
  return replica;
}

/** Like `docker compose stop`. Resolves with the exit code. */
export function stopReplica(replica) {
  const deadline = setTimeout(() => replica.kill('KILL'), Number(/^(\d+)s$/.exec(stop_grace_period)[1]) * 1000);
  return replica.kill('TERM').finally(() => clearTimeout(deadline));
}

/** Docker lists only the containers that run, or are starting. */
function writeHosts(...starting) {
  const running = replicas.filter(({ isRunning }) => isRunning).map(({ address }) => address);
  const lines = [...running, ...starting].map(address => `${address} ${networks.default.aliases.join(' ')}\n`);
  writeFileSync('hosts', `127.0.0.1 localhost\n${lines.join('')}`);
}
