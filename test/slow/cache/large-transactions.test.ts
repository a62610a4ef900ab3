import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhInspector } from '../../../lib/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const NEVER = new Promise(() => {});
const within = (cache, path) => path.reduce((parent, name) => parent.namespace(name), cache);

describe('an instance that leaves during a large transaction', () => {
  const ROWS = 6_000;
  const PLACES = {
    users: ['users'],
    orders: ['orders'],
    products: ['products'],
    prices: ['products', 'prices'],
    root: [],
  };

  it.each([
    ['clears the namespace that it has written most', () => ['products'], ['orders', 'root']],
    ['clears the outermost namespace', () => ['products', 'prices'], ['orders', 'root']],
    ['clears the cache if the keys have no namespace', () => [], []],
    ['clears the cache if each key has a namespace of its own', row => [`tenant-${row}`], []],
  ])('%s, with a few invalidations', async (_name, pathOfRow, kept) => {
    const cluster = new NodeCluster();
    const caches = [];
    await cluster.add(2, node => caches.push(new GwyhCache(node)));
    const [writer, reader] = caches;
    const written = [
      writer.namespace('users'),
      ...Array.from({ length: ROWS }, (_, row) => within(writer, pathOfRow(row))),
    ];
    void writer.transaction(() => Promise.all([...written.map((cache, row) => cache.invalidate(`${row}`)), NEVER]));
    await cluster.pass(3_000);
    await cluster.outcome(Promise.all(Object.values(PLACES).map(path => within(reader, path).wrap('0', () => 'old'))));
    const [, node] = cluster.nodes;
    const countReceived = async () =>
      (await cluster.outcome(new GwyhInspector(node).status(node.id))).caches[0].invalidationsReceived;
    const before = await countReceived();

    await cluster.outcome(cluster.nodes[0].close());
    expect(Object.keys(PLACES).filter(name => within(reader, PLACES[name]).has('0'))).toEqual(kept);
    expect((await countReceived()) - before).toBeLessThanOrEqual(2);
  });
});
