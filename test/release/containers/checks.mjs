// Each test continues with the containers of the one before. run.sh prepares the working directory.
import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, test } from 'node:test';
import { warningsIn } from '../../support/logged-warnings.mjs';
import { eventually } from '../kubernetes/eventually.mjs';
import { MEMORY_BYTES, prepare, REPLICAS, replicas, startReplica, stopReplica } from './compose.mjs';

/** Far less than the tutorial's TTL, or than the expiry after a crash. */
const ARRIVAL_MS = 5_000;
/** docs/guarantees.md promises about 45 s. */
const CRASH_EXPIRY_MS = 60_000;
/** A product that nobody invalidates, so that no recheck loads it again. */
const UNCHANGED = 'coffee';

const image = await prepare();
const [first, second] = Array.from({ length: REPLICAS }, () => startReplica(image));

afterEach(({ passed }) => {
  if (!passed) for (const { address, log } of replicas) console.log(`The log of ${address}:\n${log}`);
});
after(() => Promise.all(replicas.filter(({ isRunning }) => isRunning).map(replica => replica.kill('KILL'))));

test('the replicas join', async () => {
  await untilJoined(first, second);
});

test('a replica is not root, has no capabilities, cannot write its files, and has a memory limit', async () => {
  const status = await first.exec('cat', '/proc/1/status');
  assert.match(status, /^Uid:\t1000\t/m);
  assert.match(status, /^CapBnd:\t0+$/m);
  await assert.rejects(first.exec('touch', 'file'), /Read-only file system/);
  assert.equal(Number(await first.exec('node', '--print', 'process.constrainedMemory()')), MEMORY_BYTES);
});

test("the image has only musl's binary of sodium-native, and a replica loads koffi", async t => {
  const files = readdirSync(join(image.root, image.cwd, 'node_modules/sodium-native/prebuilds'), { recursive: true });
  assert.deepEqual(
    files.filter(file => file.includes('.')),
    ['linux-x64-musl/sodium-native.node'],
  );
  assert.match(await first.exec('sh', '-c', 'cat /proc/$(pidof node)/maps'), /musl_x64\/koffi\.node/);
  t.diagnostic(`The application takes ${parseInt(await first.exec('du', '-sm', '.'))} MiB.`);
});

test('an invalidation reaches the other replica', async () => {
  await checkInvalidation(() => change(first, 1), 1, [second]);
});

test('a script runs beside the application, and its invalidation reaches both replicas', async () => {
  const script = async () => {
    const log = await first.exec('env', 'GWYH_HANDLERS=none', 'node', 'dist/reprice.js', 'tea', '2');
    assert.deepEqual(warningsIn(log), []);
  };
  await checkInvalidation(script, 2, [first, second]);
});

test('a replica stops gracefully, and the other keeps its cache', async () => {
  writeFileSync('prices.json', JSON.stringify({ tea: 2, [UNCHANGED]: 7 }));
  await fillCache(second, UNCHANGED);
  // Nest raises the signal again after its shutdown hooks.
  assert.equal(await stopReplica(first), 143);
  await untilLogged(second, stateOf(first, 'left'));
  assert.deepEqual(await read(second, UNCHANGED), { price: 7, cached: true });
  assert.deepEqual(warningsIn(first.log + second.log), []);
});

test('a replica is killed between a write and its invalidation, and the stale price expires', async () => {
  const third = startReplica(image);
  await untilJoined(second, third);
  await checkInvalidation(() => change(third, 3), 3, [second]);
  await fillCache(second, UNCHANGED);
  writeFileSync('prices.json', JSON.stringify({ tea: 3, [UNCHANGED]: 8 }));
  assert.equal(await third.kill('KILL'), 137);
  assert.deepEqual(await read(second, UNCHANGED), { price: 7, cached: true });
  await eventually(async () => assert.equal((await read(second, UNCHANGED)).price, 8), CRASH_EXPIRY_MS);
  await untilLogged(second, stateOf(third, 'down'));
});

async function request({ address }, product, options) {
  const response = await fetch(`http://${address}:3000/prices/${product}`, options);
  assert.equal(response.status, 200);
  return response.json();
}

function read(replica, product = 'tea') {
  return request(replica, product);
}

function change(replica, price) {
  return request(replica, 'tea', { method: 'PUT', body: new URLSearchParams({ price }) });
}

function fillCache(replica, product) {
  return eventually(async () => assert.equal((await read(replica, product)).cached, true));
}

function stateOf({ address }, state) {
  return `state=${state} address=${address}:6969`;
}

function untilLogged(replica, text) {
  return eventually(() => assert.ok(replica.log.includes(text), `${replica.address} has not logged "${text}".`));
}

async function untilJoined(one, other) {
  await untilLogged(one, stateOf(other, 'up'));
  await untilLogged(other, stateOf(one, 'up'));
  // The join flushes the cache, which would look like an invalidation.
  for (const replica of [one, other]) await untilLogged(replica, 'Joined cluster');
  await eventually(() => Promise.all([read(one), read(other)]));
}

/** Without the invalidation, the readers would keep the price that they have cached. */
async function checkInvalidation(write, price, readers) {
  for (const reader of readers) await fillCache(reader);
  await write();
  for (const reader of readers)
    await eventually(async () => assert.equal((await read(reader)).price, price), ARRIVAL_MS);
}
