import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';

const entry = name => JSON.stringify(new URL(`../../../dist/lib/${name}/index.js`, import.meta.url).href);

/** Runs a script beside a seed with a cache, and returns the lines of its stderr. */
async function run(script, offload = true) {
  const program = `
    import assert from 'node:assert/strict';
    import { setTimeout as sleep } from 'node:timers/promises';
    import { GwyhNode } from ${entry('runtime')};
    import { GwyhCache } from ${entry('cache')};
    const logger = { log() {}, warn() {}, error() {} };
    async function start(peers, options) {
      const node = new GwyhNode({ logger, bind: '127.0.0.1:0', offload: ${offload}, peers, ...options });
      const cache = new GwyhCache(node);
      await node.start();
      return { node, cache };
    }
    const seed = await start([]);
    const peers = ['127.0.0.1:' + seed.node.address.port];
    ${script};
    process.exit(0);`;
  const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program]);
  return stderr.split('\n').filter(Boolean);
}

const STARTED = 'const { node, cache } = await start(peers);';
const JOINED = `${STARTED} await node.ready(); await sleep(1_000);`;
/** On a slow CPU, calls in a row are so far apart that each sends at once, and nothing would be unsent. */
const AT_ONE_INSTANT = 'const now = performance.now(); performance.now = () => now;';

describe('a process that exits', { timeout: 60_000 }, () => {
  it.each([
    ['an invalidation from before the join', `${STARTED} cache.invalidate('a')`],
    ['an event whose close() was not awaited', `${STARTED} await node.broadcast(Buffer.from('a')); node.close()`],
    ['a burst after the join', `${JOINED} ${AT_ONE_INSTANT} for (const key of 'abcde') cache.invalidate(key)`],
    [
      'the invalidations of twelve nodes',
      `for (let i = 0; i < 12; i++) (await start(peers, { cluster: 'other' })).cache.invalidate('a')`,
    ],
  ])('prints one line if it holds %s', async (_name, script) => {
    expect(await run(script)).toEqual([expect.stringContaining('node.close()')]);
  });

  it.each([true, false])(
    'names only the missing close() if its invalidation has left, with offload: %s',
    async offload => {
      const lines = await run(`${JOINED} await cache.invalidate('a')`, offload);
      expect(lines).toEqual([expect.stringContaining('without leaving the cluster')]);
    },
  );

  it('has sent an invalidation that it has awaited before the join', async () => {
    const lines = await run(`${STARTED} await cache.invalidate('a');
      assert.notEqual(seed.node.metrics().broadcastsDelivered, 0)`);
    expect(lines.filter(line => !line.includes('without leaving the cluster'))).toEqual([]);
  });

  it.each([
    ['has sent nothing', STARTED],
    ['has no seeds', `await seed.cache.invalidate('a')`],
    ['is its own seed', `await seed.node.close(); (await start(peers, { bind: peers[0] })).cache.invalidate('a')`],
    [
      'is on a virtual network',
      `const { VirtualNetwork } = await import(${entry('testing')});
      await (await start(peers, { network: new VirtualNetwork() })).cache.invalidate('a')`,
    ],
    [
      'has closed, which removes the listener',
      `const listeners = process.listenerCount('exit');
      ${STARTED} await cache.invalidate('a'); await node.close(); await seed.node.close();
      assert.equal(process.listenerCount('exit'), listeners - 1)`,
    ],
  ])('prints nothing if its node %s', async (_name, script) => {
    expect(await run(script)).toEqual([]);
  });
});
