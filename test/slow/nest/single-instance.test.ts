import { NestFactory } from '@nestjs/core';
import { expect, it } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { KEYS } from '../../support/nodes/node-cluster.js';
import { moduleOf } from '../../unit/nest/applications.js';
import { MemoryLogger } from '../../unit/nest/memory-logger.js';

const invalidate = app => app.get(GwyhCache).invalidate('price');
const invalidateRows = (app, count) => Promise.all(Array.from({ length: count }, () => invalidate(app)));
const emit = async app => void app.get(GwyhClientProxy).emit('mail', 1);
const codesOf = logger => [...logger.of('warn'), ...logger.of('error')].map(line => /\[(\w+)\]$/.exec(line)[1]);

async function importRows(app, network) {
  await invalidateRows(app, 70_000);
  await new Promise(resolve => network.schedule(network.now() + 1_000, resolve));
  await invalidateRows(app, 10);
}

/** Starts one application, writes, and stops it. Returns the codes of its warnings. */
async function runAlone(options, write, { beforeMs = 0, afterMs = 0 } = {}) {
  const network = new VirtualNetwork();
  const logger = new MemoryLogger();
  const imports = [GwyhModule.forRoot({ network, logger, ...options }), GwyhCacheModule.forRoot()];
  const app = await NestFactory.createApplicationContext(moduleOf({ imports }), { logger: false });
  await network.run(beforeMs);
  await network.until(write(app, network));
  await network.run(afterMs);
  await network.until(app.close());
  return codesOf(logger);
}

it.each([
  ['right after its start', {}, {}],
  ['later', {}, { beforeMs: 20_000, afterMs: 1_000 }],
  ['and keeps running', {}, { afterMs: 120_000 }],
  ['without peers', { keys: KEYS, peers: [] }, {}],
])('a single instance that invalidates %s draws no warning', async (_, options, times) => {
  expect(await runAlone(options, invalidate, times)).toEqual([]);
});

it('a single instance that invalidates each row of a large import draws no warning', async () => {
  expect(await runAlone({}, importRows, { afterMs: 60_000 })).toEqual([]);
});

/** Invalidates every 2 ms while the only other replica goes away. Returns the codes of the warnings. */
async function runBesideReplica(end) {
  const network = new VirtualNetwork();
  const logger = new MemoryLogger();
  const start = options => {
    const imports = [GwyhModule.forRoot({ network, keys: KEYS, ...options }), GwyhCacheModule.forRoot()];
    return network.until(NestFactory.createApplicationContext(moduleOf({ imports }), { logger: false }));
  };
  const [bind, address] = [network.newAddress(), network.newAddress()];
  const app = await start({ bind, peers: [], logger });
  const replica = await start({ bind: address, peers: [bind], logger: new MemoryLogger() });
  await network.run(5_000);

  const writeAt = at => network.schedule(network.now() + at, () => void invalidate(app));
  for (let at = 0; at < 500; at += 2) writeAt(at);
  await network.run(20);
  if (end === 'is cut off') network.partition([bind], [address]);
  await network.until(replica.close());
  await network.run(20_000);
  await network.until(app.close());
  return codesOf(logger);
}

it.each([
  ['stops', false],
  ['is cut off', true],
])('an instance that invalidates while its only replica %s warns of a loss: %s', async (end, warns) => {
  expect((await runBesideReplica(end)).includes('GWYH_EVENT_NOT_CONFIRMED')).toBe(warns);
});

it.each([
  ['an invalidation that no seed answers', { peers: ['127.0.0.1:7000'] }, invalidate],
  ['an invalidation with a key, but without the peers', { keys: KEYS }, invalidate],
  ['an invalidation from another port than the default seed', { bind: '127.0.0.1:0' }, invalidate],
  ['an event that nobody handles', {}, emit],
])('a script warns of %s', async (_, options, write) => {
  expect(await runAlone(options, write)).toContain('GWYH_EVENT_NOT_CONFIRMED');
});
