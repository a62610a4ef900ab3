import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { secretVolume } from '../../support/secret-volume.js';
import { eventually, startCluster, startInstance, untilMembers } from './instances.js';

const [OLD, NEW] = ['a', 'b'].map(digit => `hex:${digit.repeat(64)}`);

it('five processes rotate keys by file under traffic and lose nothing', { timeout: 240_000 }, async () => {
  const volumes = Array.from({ length: 5 }, () => secretVolume(OLD));
  const instances = await startCluster(volumes.map(({ path }) => ({ GWYH_KEYS_FILE: path })));
  const all = command => Promise.all(instances.map(instance => instance(command)));
  await all('start');

  volumes[0].update(NEW.slice(0, 20));
  await eventually(async () => expect((await instances[0]('state')).keyFileInvalid).toBe(1));
  for (const [step, keys] of [`${OLD}\n${NEW}`, `${NEW}\n${OLD}`, NEW].entries()) {
    for (const volume of volumes) {
      volume.update(keys);
      await sleep(400);
    }
    await eventually(async () => {
      for (const { logs } of await all('state')) expect(String(logs).match(/Keys replaced/g)).toHaveLength(step + 1);
    });
  }
  // Sessions of a removed key last for another 15 s.
  await sleep(17_000);
  await all('stop');

  const total = (await all('state')).reduce((sum, { sent }) => sum + sent, 0);
  expect(total).toBeGreaterThan(1_000);
  await eventually(async () => {
    for (const state of await all('state')) {
      const broadcastsDelivered = total - state.sent;
      expect(state).toMatchObject({ received: total, broadcastsDelivered, missed: 0, keyFileInvalid: 0 });
      expect(state.logs).not.toContain('down');
    }
  });

  const GWYH_PEERS = `127.0.0.1:${(await instances[0]('state')).port}`;
  const outdated = await startInstance({ GWYH_PEERS, GWYH_KEYS: OLD });
  await untilMembers(await startInstance({ GWYH_PEERS, GWYH_KEYS: NEW }), 5);
  expect((await outdated('state')).members).toBe(0);
});
