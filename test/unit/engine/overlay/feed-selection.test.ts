import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Member } from '../../../../lib/engine/base/member.js';
import { randomNodeId } from '../../../../lib/engine/base/node-id.js';
import { STRATEGIES, type Strategy } from '../../../../lib/engine/context/engine-options.js';
import { nextOnRing } from '../../../../lib/engine/base/node-id.js';
import { PREFERRED_RATIO, ringPredecessor, selectFeeds } from '../../../../lib/engine/overlay/feed-selection.js';
import { rendezvousScore } from '../../../../lib/engine/overlay/rendezvous.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { idOf } from '../../../support/engine/engine-lab.js';

interface TestNode {
  id: string;
  zone: string;
}

/** A cluster sorted by id, with zones of these sizes. */
function clusterOf(zones: Record<string, number>, seed = 1): TestNode[] {
  const random = new SeededRandom(seed);
  return Object.entries(zones)
    .flatMap(([zone, size]) => Array.from({ length: size }, () => ({ id: randomNodeId(random.fill), zone })))
    .toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

function choose(self: TestNode, cluster: readonly TestNode[], strategy: Strategy, count = 5): Member[] {
  const candidates = cluster
    .filter(node => node.id !== self.id)
    .map(node => ({ ...node, score: rendezvousScore(self.id, node.id) }));
  return selectFeeds({ self: self.id, zone: self.zone, strategy, count }, candidates);
}

const idsOf = (nodes: readonly { id: string }[]) => nodes.map(node => node.id);

describe.each(STRATEGIES)('the feeds of %s', strategy => {
  const cluster = clusterOf({ a: 30, b: 20, c: 10 });

  it('are as many as wanted, all different, and never oneself', () => {
    for (const self of cluster) {
      const feeds = idsOf(choose(self, cluster, strategy));
      expect(new Set(feeds).size).toBe(5);
      expect(feeds).not.toContain(self.id);
    }
  });

  it('change little when one node joins or leaves', () => {
    const without = cluster.filter((_, i) => i !== 20);
    const changes = without.map(self => {
      const [before, after] = [idsOf(choose(self, without, strategy)), idsOf(choose(self, cluster, strategy))];
      return after.filter(id => !before.includes(id)).length;
    });
    // Only nodes that have it as predecessor or among their top scores are affected.
    expect(changes.filter(count => count > 0).length).toBeLessThanOrEqual(20);
    expect(Math.max(...changes)).toBeLessThanOrEqual(2);
  });

  it('spread subscribers evenly', () => {
    const large = clusterOf({ a: 100, b: 100 });
    const counts = new Map<string, number>(large.map(node => [node.id, 0]));
    for (const self of large) for (const { id } of choose(self, large, strategy)) counts.set(id, counts.get(id)! + 1);
    expect(Math.min(...counts.values())).toBeGreaterThanOrEqual(1);
    expect(Math.max(...counts.values())).toBeLessThanOrEqual(20);
  });

  it('connect the cluster, even with two feeds each', () => {
    for (const seed of [1, 2, 3]) {
      const nodes = clusterOf({ a: 40, b: 3, c: 1 }, seed);
      const links = new Map(nodes.map(self => [self.id, idsOf(choose(self, nodes, strategy, 2))]));
      const reached = new Set([nodes[0]!.id]);
      for (const id of reached) {
        for (const [from, feeds] of links) {
          if (from === id) for (const feed of feeds) reached.add(feed);
          if (feeds.includes(id)) reached.add(from);
        }
      }
      expect(reached.size).toBe(nodes.length);
    }
  });
});

describe('the predecessor on the ring', () => {
  it('agrees with a search through all', async () => {
    const numbers = fc.uniqueArray(fc.nat(1_000), { minLength: 1, maxLength: 30 });
    await fc.assert(
      fc.property(numbers, fc.nat(1_000), (others, self) => {
        const candidates = others
          .filter(number => number !== self)
          .toSorted((a, b) => a - b)
          .map(number => ({ id: idOf(number), zone: 'a', score: 0 }));
        const below = candidates.filter(candidate => candidate.id < idOf(self));
        expect(ringPredecessor(idOf(self), candidates)).toBe((below.length > 0 ? below : candidates).at(-1));
      }),
      { seed: 1 },
    );
  });
});

describe('the successor on the ring', () => {
  it('is the one whose predecessor we are', () => {
    const ring = [2, 4, 6].map(number => ({ id: idOf(number), zone: 'a', score: 0 }));
    for (const self of ring) {
      const successor = nextOnRing(
        self.id,
        ring.filter(other => other !== self),
        1,
        () => true,
      )!;
      const others = ring.filter(other => other !== successor);
      expect(ringPredecessor(successor.id, others)).toBe(self);
    }
    expect(nextOnRing(idOf(1), [], 1, () => true)).toBeUndefined();
  });
});

describe('uniform', () => {
  it('takes the highest scores, whatever the zones', () => {
    const cluster = clusterOf({ a: 10, b: 10 });
    const self = cluster[0]!;
    const [ring, ...others] = choose(self, cluster, 'uniform');
    const best = cluster
      .filter(node => node.id !== self.id && node.id !== ring!.id)
      .toSorted((a, b) => rendezvousScore(self.id, b.id) - rendezvousScore(self.id, a.id));
    expect(idsOf(others)).toEqual(idsOf(best.slice(0, 4)));
  });
});

describe.each([
  ['prefer-local', PREFERRED_RATIO],
  ['prefer-remote', 1 - PREFERRED_RATIO],
] as const)('%s', (strategy, localShare) => {
  it.each([
    ['of equal size', { a: 150, b: 150 }],
    ['when its own is small', { a: 30, b: 270 }],
    ['when its own is large', { a: 270, b: 30 }],
  ])('gives its slots to the zones as it should, %s', (_, sizes) => {
    const cluster = clusterOf(sizes);
    const selves = cluster.filter(node => node.zone === 'a');
    const slots = selves.flatMap(self => choose(self, cluster, strategy, 9).slice(1));
    const local = slots.filter(feed => feed.zone === 'a').length / slots.length;
    // Three standard deviations of so many independent draws.
    const tolerance = 3 * Math.sqrt((localShare * (1 - localShare)) / slots.length);
    expect(Math.abs(local - localShare)).toBeLessThan(tolerance);
  });
});
