import { expect, it } from 'vitest';
import { GwyhNode } from '../../../../../lib/runtime/gwyh-node.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

const KEYS = [`hex:${'0f'.repeat(32)}`];
const SEED = 'app-0.test';
const logger = { log: () => undefined, warn: () => undefined, error: () => undefined };

// The seed lists only itself. The others resolve its name once a minute, so test several offsets in that minute.
it.each([5, 25, 45])(
  'the only seed is found again when its name leads to a new address, %i s after a start',
  async seconds => {
    const network = new VirtualNetwork({ names: { [SEED]: ['10.0.0.1'] } });
    const start = async (address: string) => {
      const node = new GwyhNode({ network, logger, keys: KEYS, bind: `${address}:6969`, peers: [`${SEED}:6969`] });
      await network.until(node.start());
      return node;
    };
    const seed = await start('10.0.0.1');
    const others = [await start('10.0.0.2'), await start('10.0.0.3')];
    await network.until(Promise.all(others.map(node => node.ready())));
    await network.run(60_000 + seconds * 1_000);
    await network.until(seed.close());
    network.names.set(SEED, ['10.0.0.9']);
    const heir = await start('10.0.0.9');
    expect(await network.runUntil(() => heir.isReady, 15_000)).toBe(true);
    await network.until(Promise.all([heir, ...others].map(node => node.close())));
  },
);

it.each([5, 25])('the seed is also found by a node that has no other peer, %i s after a start', async seconds => {
  const network = new VirtualNetwork({ names: { [SEED]: ['10.0.0.1'] } });
  const start = async (address: string) => {
    const node = new GwyhNode({ network, logger, keys: KEYS, bind: `${address}:6969`, peers: [`${SEED}:6969`] });
    await network.until(node.start());
    return node;
  };
  const seed = await start('10.0.0.1');
  const other = await start('10.0.0.2');
  await network.until(other.ready());
  await network.run(60_000 + seconds * 1_000);
  await network.until(seed.close());
  network.names.set(SEED, ['10.0.0.9']);
  const heir = await start('10.0.0.9');
  expect(await network.runUntil(() => heir.isReady, 15_000)).toBe(true);
  await network.until(Promise.all([heir, other].map(node => node.close())));
});
