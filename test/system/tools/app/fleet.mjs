// Many services in one process, on real sockets and each with the host name of a pod. Prints its members, then runs traffic.
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { stepClock } from './clock.mjs';
import { GwyhClientProxy, GwyhNode, GwyhServer } from 'nestjs-gwyh';
import { GwyhCache, GwyhKeyvStore } from 'nestjs-gwyh/cache';
import { throwError } from 'rxjs';

/** Each has service, host and zone, and may have `serves`, `handles`, `sends`, `emits`, `cache` and `keyv`. */
const members = JSON.parse(process.argv[2]);
const logger = { log() {}, warn() {}, error() {} };
const nodes = [];
process.stdin.setMaxListeners(0);

for (const { service, host, zone, serves = {}, handles = {}, sends = {}, emits = {}, cache, keyv } of members) {
  os.hostname = () => host;
  syncBuiltinESMExports();
  const seeds = process.env.GWYH_PEERS === '[]' && nodes[0] ? { peers: nodes[0].toJSON().address } : {};
  const node = new GwyhNode({ service, zone, logger, ...seeds });
  nodes.push(node);
  const server = new GwyhServer(node, { requests: true, logger });
  for (const [pattern, work] of Object.entries(serves)) server.addHandler(pattern, handlerOf(work));
  for (const [pattern, work] of Object.entries(handles)) server.addHandler(pattern, handlerOf(work), true, work);
  await new Promise(resolve => server.listen(resolve));
  const client = new GwyhClientProxy(node, { requests: true, logger });
  const send = pattern => client.send(pattern, 'private payload', { timeoutMs: 5_000 }).subscribe({ error() {} });
  for (const [pattern, rate] of Object.entries(sends)) repeat(rate, () => send(pattern));
  for (const [pattern, rate] of Object.entries(emits)) repeat(rate, () => client.emit(pattern, 'private payload'));
  if (cache) useCache(node, cache);
  if (keyv) useKeyv(node, keyv);
}
// A cache that joins slowly during traffic can stay behind for 30 s.
if (process.env.GWYH_PEERS !== '[]')
  await Promise.all(nodes.filter((_, i) => members[i].cache).map(node => node.ready()));
console.log(JSON.stringify(nodes));
process.stdin.on('end', () => process.exit()).resume();

/** Rates are per second. Each tenth read is of a new key. */
function useCache(node, { reads, invalidations }) {
  const cache = new GwyhCache(node);
  let count = 0;
  let steps = 0;
  repeat(reads / 10, async () => {
    const key = `private:${count++}`;
    for (let i = 0; i < 10; i++) await cache.wrap(key, () => 'private value');
  });
  if (invalidations) repeat(invalidations, () => cache.invalidate('private:other'));
  // A step of the system clock flushes the cache as a freeze does, but takes no time.
  process.on('SIGUSR2', async () => {
    await cache.wrap('private:flushed', () => 'private value');
    stepClock(6_000);
    while (cache.has('private:flushed')) await delay(10);
    console.log(`stepped ${++steps}`);
  });
}

/** Each tenth read is of a new key. */
function useKeyv(node, { reads }) {
  const store = new GwyhKeyvStore(node);
  let count = 0;
  repeat(reads / 10, async () => {
    const key = `private:${node.id}:${count++}`;
    for (let i = 0; i < 10; i++) if ((await store.get(key)) === undefined) await store.set(key, 'private value');
  });
}

/** Takes `ms`, and fails each `failEvery`th time with the message `error`. */
function handlerOf({ ms, failEvery, error }) {
  let calls = 0;
  return async () => {
    await delay(ms);
    return ++calls % failEvery === 0 ? throwError(() => new Error(error)) : 'private reply';
  };
}

/** Starts with the first line of input, and catches up after a late timer, so that the rate is exact. */
function repeat(perSecond, action) {
  process.stdin.once('data', async () => {
    for (let start = performance.now(), done = 0; ; await delay(1_000 / perSecond)) {
      for (; done < ((performance.now() - start) / 1_000) * perSecond; done++) action();
    }
  });
}
