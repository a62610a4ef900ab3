// What must hold in each operation. main.mjs starts this in new namespaces.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startControlPlane } from './cluster/control-plane.mjs';
import { startDns } from './cluster/dns.mjs';
import { prepareHost } from './cluster/host.mjs';
import { runningPods, startKubelet } from './cluster/kubelet.mjs';
import { startProxy } from './cluster/proxy.mjs';
import { httpGet } from './http-get.mjs';
import { startDatabase } from './shop/database.mjs';
import { underLoad } from './shop/load.mjs';
import { deploy, gwyh, rollOut, rollOutWithoutDns, rotateKey } from './shop/operations.mjs';

const PODS = 6;
const NO_HARM = { failedRequests: [], oldReads: [], lostJobs: [], repeatedJobs: [], deadLetters: [], uncleanExits: [] };
const { WITHOUT } = process.env;

await prepareHost();
await startControlPlane();
await startDns();
await startKubelet();
await startProxy();
await startDatabase();
await deploy();
if (WITHOUT) checkControl();
else checkManual();

function checkManual() {
  test('the pods form one cluster, export its metrics, and pass `doctor`', async () => {
    assert.equal(runningPods().length, PODS);
    for (const { address } of runningPods()) {
      const { body } = await httpGet(`http://${address}:3000/metrics`);
      assert.match(body, new RegExp(`^gwyh_members\\{.*\\} ${PODS - 1}$`, 'm'));
    }
    await gwyh('doctor');
  });

  test('a rollout of all Deployments does no harm', async t => {
    const { harm, exits, missed } = await underLoad(t, rollOut);
    assert.deepEqual(harm, NO_HARM);
    assert.equal(exits.length, PODS);
    assert.deepEqual(missed, []);
  });

  test('a rollout while DNS is down does no harm, and the pods that had to wait raise `missed`', async t => {
    const { harm, exits, missed } = await underLoad(t, rollOutWithoutDns);
    assert.deepEqual(harm, NO_HARM);
    assert.equal(exits.length, PODS);
    assert.deepEqual(missed.sort(), ['billing', 'gateway', 'orders']);
  });

  test('a key rotation does no harm, and needs no restart', async t => {
    const { harm, exits, missed } = await underLoad(t, rotateKey);
    assert.deepEqual(harm, NO_HARM);
    assert.deepEqual(exits, []);
    assert.deepEqual(missed, []);
  });
}

function checkControl() {
  const controls = {
    preStop: { operation: rollOut, failure: /ECONNREFUSED/ },
    requireJoin: { operation: rollOutWithoutDns, failure: /^ask.*Internal server error/m },
  };
  const { operation, failure } = controls[WITHOUT];
  test(`requests fail without ${WITHOUT}`, async t => {
    const { harm } = await underLoad(t, operation);
    assert.match(harm.failedRequests.join('\n'), failure);
  });
}
