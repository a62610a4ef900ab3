import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

/** Sends the request of `nestjs-gwyh cache find`. */
async function findOtherNamespaces({ network, instances }, name) {
  const question = Buffer.from(JSON.stringify({ kind: 'key', name, namespace: [] }));
  const options = { namespace: 'gwyh.cache', member: instances[0].node.id };
  const chunks = [];
  const next = chunk => void chunks.push(Buffer.from(chunk));
  const replying = new Promise((complete, error) => {
    instances[1].node.requestStream('find', question, { next, complete, error }, options);
  });
  await network.until(replying);
  return JSON.parse(Buffer.concat(chunks).toString()).otherNamespaces;
}

it('the search for other namespaces covers 20,000 recently used keys, which the caches of a node share', async () => {
  const pair = await startPair({ maxEntries: 30_000 });
  for (let i = 0; i <= 20_000; i++) await pair.a.namespace('shop').wrap(`key:${i}`, () => i);
  const find = async (...numbers) => Promise.all(numbers.map(i => findOtherNamespaces(pair, `key:${i}`)));
  expect(await find(0, 1)).toEqual([[], [['shop']]]);
  const second = new GwyhCache(pair.instances[0].node);
  expect(await find(10_000, 10_001)).toEqual([[], [['shop']]]);
  second.close();
});
