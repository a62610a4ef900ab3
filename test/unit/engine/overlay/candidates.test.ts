import { expect, it } from 'vitest';
import { randomNodeId } from '../../../../lib/engine/base/node-id.js';
import { STRATEGIES } from '../../../../lib/engine/context/engine-options.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { Candidates } from '../../../../lib/engine/overlay/candidates.js';
import { selectFeeds } from '../../../../lib/engine/overlay/feed-selection.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { endpointOf } from '../../../support/engine/engine-lab.js';

const passes = ({ id }) => id.at(-1) > '3';

function createCluster(size, seed, measuredShare) {
  const random = new SeededRandom(seed);
  const self = { id: randomNodeId(random.fill), zone: 'zone-0', subscriptions: 5 };
  const table = new MemberTable();
  const candidates = new Candidates(self, table);
  for (let i = 0; i < size; i++) {
    const record = { id: randomNodeId(random.fill), incarnation: 1, endpoint: endpointOf(i), zone: `zone-${i % 3}` };
    table.merge({ ...record, state: 'up' }, 0);
    const member = table.get(record.id);
    if (random.unit() < measuredShare) {
      member.remember({ roundTripMs: (1 + (seed % 2) * 9 * (i % 3)) * random.unit() });
      candidates.wasMeasured(member);
    }
    if (random.unit() < 0.2) table.merge({ ...record, state: 'left' }, 0);
  }
  return { self, table, candidates };
}

it.each(STRATEGIES)('%s chooses the same feeds from the shortlist as from all of 256 members', strategy => {
  for (let seed = 1; seed <= 12; seed++) {
    const { self, table, candidates } = createCluster(256, seed, [0, 0.02, 1][seed % 3]);
    const near = new Set(table.live.slice(0, 2).map(({ id }) => id));
    const choose = forSlots =>
      selectFeeds({ self: self.id, zone: self.zone, strategy, count: 5, near }, table.live, forSlots);
    expect(choose(candidates.shortlist(passes, near))).toEqual(choose(table.live.filter(passes)));
  }
});

it('keeps the shortlist short when thousands were measured, and keeps the near feeds on it', () => {
  const { table, candidates } = createCluster(2_000, 1, 1);
  const near = table.live.find(member => !candidates.shortlist(() => true).includes(member));
  const shortlist = candidates.shortlist(() => true, [near.id]);
  expect(shortlist.length).toBeLessThan(300);
  expect(shortlist.includes(near)).toBe(true);
});
