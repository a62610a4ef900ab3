import keyvTestSuite from '@keyv/test-suite';
import { Keyv } from 'keyv-5';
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

// The suite has no release for Keyv 6, whose deleteMany() has another result.
keyvTestSuite(vitest, Keyv, () => new GwyhKeyvStore(node));
