// What an operator does, with the manual's commands.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { api, NAMESPACE } from '../cluster/api.mjs';
import { startDns, stopDns } from '../cluster/dns.mjs';
import { runningPods } from '../cluster/kubelet.mjs';
import { shell } from '../cluster/programs.mjs';
import { eventually } from '../eventually.mjs';

const DNS_OUTAGE_MS = 50_000;
/** The sessions of a removed key end within 15 s, and calls must go on after that. */
const OLD_SESSIONS_MS = 20_000;

const createKey = () => `hex:${randomBytes(32).toString('hex')}`;
const firstKey = createKey();

/** Runs the package's command line in a pod. */
export function gwyh(command) {
  const [{ container }] = runningPods();
  return container.exec(`node_modules/.bin/nestjs-gwyh ${command}`);
}

export async function deploy() {
  await storeKeys([firstKey]);
  await shell('kubectl apply -f kubernetes.yaml');
  await awaitRollout();
}

export async function rollOut() {
  await shell('kubectl rollout restart deployment');
  await awaitRollout();
}

export async function rollOutWithoutDns() {
  await stopDns();
  await shell('kubectl rollout restart deployment');
  await delay(DNS_OUTAGE_MS);
  await startDns();
  await awaitRollout();
}

export async function rotateKey() {
  const nextKey = createKey();
  await replaceKeys([firstKey, nextKey]);
  await replaceKeys([nextKey, firstKey]);
  await replaceKeys([nextKey]);
  await delay(OLD_SESSIONS_MS);
}

async function awaitRollout() {
  await shell('kubectl rollout status deployment --timeout 120s');
  // That command does not wait for the old pods to end.
  await eventually(async () => {
    const { items } = await api('GET', `${NAMESPACE}/pods`);
    for (const { metadata } of items) assert.ok(!metadata.deletionTimestamp, `${metadata.name} has not ended.`);
  });
}

/** Returns once all pods have taken this step of a rotation. */
async function replaceKeys(keys) {
  const [previous] = await fingerprintsOfPods();
  await storeKeys(keys);
  await eventually(async () => {
    for (const current of await fingerprintsOfPods()) assert.notDeepEqual(current, previous);
  });
}

async function fingerprintsOfPods() {
  const { members } = JSON.parse(await gwyh('keys --json'));
  assert.equal(members.length, runningPods().length);
  return members.map(({ holds }) => holds);
}

async function storeKeys(keys) {
  writeFileSync('gwyh-keys', keys.join('\n'));
  await shell(`
    kubectl create secret generic shop-gossip --from-file=keys=gwyh-keys --dry-run=client -o yaml | kubectl apply -f -`);
}
