import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { randomNodeId } from '../../../../lib/engine/base/node-id.js';
import { selectFeeds } from '../../../../lib/engine/overlay/feed-selection.js';
import { rendezvousScore } from '../../../../lib/engine/overlay/rendezvous.js';
import { chooseZoneFeeds, withRequired } from '../../../../lib/engine/overlay/zone-feeds.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';

function clusterOf(sizes: number[], observers = 0) {
  const random = new SeededRandom(1);
  const zones = sizes.flatMap((size, zone) => Array(size).fill(`zone-${zone}`));
  return [
    ...zones.map(zone => ({ id: randomNodeId(random.fill), zone })),
    ...Array.from({ length: observers }, () => ({
      id: randomNodeId(random.fill, true),
      zone: 'zone-0',
      isObserver: true,
    })),
  ].toSorted((a, b) => (a.id < b.id ? -1 : 1));
}

function ringsOf(members) {
  return new Map(members.map(({ zone }) => [zone, { items: members.filter(member => member.zone === zone) }]));
}

/** What each node of the cluster chooses. */
function choose(cluster, strategy = 'hub-and-spoke') {
  return cluster
    .filter(({ isObserver }) => !isObserver)
    .map(self => {
      const members = cluster
        .filter(node => node !== self)
        .map(node => ({ ...node, score: rendezvousScore(self.id, node.id) }));
      const available = members.filter(({ isObserver }) => !isObserver);
      const plan = chooseZoneFeeds({ ...self, strategy, subscriptions: 5 }, ringsOf(available), () => true);
      const byStrategy = selectFeeds({ self: self.id, zone: self.zone, strategy, count: 5 }, available);
      return { self, ...plan, feeds: withRequired(byStrategy, plan.required, self.zone) };
    });
}

const SIZES = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 2, maxLength: 5 });

it('gives every origin exactly one bridge between any two of up to five zones', async () => {
  await fc.assert(
    fc.property(SIZES, sizes => {
      const carried = new Map<string, number>();
      for (const { self, isBridged, bridges, feeds } of choose(clusterOf(sizes))) {
        expect(isBridged).toBe(true);
        for (const [id, classes] of bridges) {
          const pair = [self.zone, feeds.find(feed => feed.id === id).zone].toSorted().join();
          expect((carried.get(pair) ?? 0) & classes).toBe(0);
          carried.set(pair, (carried.get(pair) ?? 0) | classes);
        }
      }
      expect([...carried.values()]).toEqual(Array((sizes.length * (sizes.length - 1)) / 2).fill(0b111111));
    }),
    { seed: 1, numRuns: 40 },
  );
});

it.each(['uniform', 'prefer-remote', 'nearest'])('keeps each zone connected with %s', strategy => {
  const choices = choose(clusterOf([4, 60, 9]), strategy);
  for (const zone of ['zone-0', 'zone-1', 'zone-2']) {
    const local = choices.filter(({ self }) => self.zone === zone);
    local.forEach(({ feeds }, i) => {
      expect(feeds.map(({ id }) => id)).toContain(local.at(i - 1).self.id);
      expect(new Set(feeds).size).toBe(5);
    });
  }
});
