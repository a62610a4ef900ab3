import keyvTestSuite from '@keyv/test-suite';
import { Keyv } from 'keyv';
import { Keyv as Keyv5 } from 'keyv-5';
import * as vitest from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';

// The node's clock stands still, so a busy machine neither expires an entry nor looks like a freeze.
const network = new VirtualNetwork();
const node = new GwyhNode({
  network,
  service: 'shop',
  bind: '127.0.0.1:0',
  peers: [],
  logger: { log() {}, warn() {}, error() {} },
});

vitest.beforeAll(() => node.start());
vitest.afterAll(() => Promise.all([node.close(), network.run(10_000)]));

vitest.describe('in Keyv 5', () => keyvTestSuite(vitest, Keyv5, () => new GwyhKeyvStore(node)));

// The suite has no release for Keyv 6, whose deleteMany() gives a result for each key, with any store.
const OUTDATED = '.deleteMany([keys]) with nonexistent keys resolves to false';

const itUnlessOutdated = (title, test) => title !== OUTDATED && vitest.it(title, test);

vitest.describe('in Keyv 6', () => {
  keyvTestSuite({ ...vitest, it: itUnlessOutdated }, Keyv, () => new GwyhKeyvStore(node));

  vitest.it('.deleteMany([keys]) says of each key whether it existed', async ({ expect }) => {
    const keyv = new Keyv({ store: new GwyhKeyvStore(node) });
    await keyv.set('held', 1);
    expect(await keyv.deleteMany(['held', 'missing'])).toEqual([true, false]);
  });
});
