import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FetchedPackets } from '../../../lib/adapters/socket.io/fetched-packets.js';
import { packKeys, unpackKeys } from '../../../lib/adapters/socket.io/packed-keys.js';
import { PositionSet } from '../../../lib/adapters/socket.io/position-set.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const offset = fc.nat(200);
const lists = fc.array(fc.uniqueArray(offset, { minLength: 1, maxLength: 120, size: 'max' }), { maxLength: 4 });

it.each([0, 2 ** 31 - 100, 2 ** 40])('sets of positions from %i on agree with plain lists', async base => {
  await fc.assert(
    fc.property(lists, lists, offset, offset, offset, (included, excluded, removed, from, to) => {
      const setOf = list => {
        const [first, ...rest] = list.toSorted((a, b) => a - b).map(each => base + each);
        const set = new PositionSet(first);
        for (const position of rest) set.add(position);
        set.removeBefore(base + removed);
        expect(set.size === 0).toBe(list.every(each => each < removed));
        return set;
      };
      const union = [...new Set(included.flat())].filter(each => each >= from && each >= removed).sort((a, b) => a - b);
      const kept = union.filter(each => !excluded.flat().includes(each));
      const selected = kept.filter(each => each < to).toReversed();
      expect(PositionSet.union(included.map(setOf), excluded.map(setOf), base + from)).toEqual(
        kept.map(each => base + each),
      );
      expect([...PositionSet.select(included.map(setOf), excluded.map(setOf), base + from, base + to)]).toEqual(
        selected.map(each => base + each),
      );
    }),
  );
});

it('unpacks the keys that were packed, in any order', async () => {
  const key = fc.tuple(fc.constantFrom('a.', 'a.L', 'L1.', '77.'), fc.integer({ min: 0, max: 2 ** 40 }));
  const keys = fc.array(key.map(parts => parts.join('')));
  await fc.assert(fc.property(keys, list => void expect(unpackKeys(packKeys(list))).toEqual(list)));
});

it('frees the fetched packets that were used least recently, by size and by age', () => {
  const cluster = new NodeCluster();
  const fetched = new FetchedPackets(cluster.create(), 3_000);
  const entries = [...'abc'].map(key => ({ key, bytes: new Uint8Array(1_000) }));
  const kept = () => entries.filter(({ bytes }) => bytes).map(({ key }) => key);
  fetched.add(entries[0]);
  fetched.add(entries[1]);
  fetched.use('a');
  cluster.network.advance(100);
  fetched.add(entries[2]);
  expect(kept()).toEqual(['a', 'c']);
  fetched.expire(99);
  expect(kept()).toEqual(['c']);
});
