import { expect, it } from 'vitest';
import { DownReplicas } from '../../../../../lib/runtime/groups/services/down-replicas.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { Catalog } from '../../../../../lib/runtime/routing/directory/profile.js';

/** Returns the replicas that are told of a skipped event, after so many were down. */
function skipAndReturn(count, peakMemberCount, pattern = 'a') {
  let state = 'down';
  const told = [];
  const replicas = new DownReplicas({
    engine: { member: () => ({ state, zone: 'eu' }), peakMemberCount },
    messenger: {
      on() {},
      isLive: () => state === 'up',
      send: (id, kind) => kind === Kind.eventsSkipped && told.push(id),
    },
    directory: {
      nameOf: () => ({ service: 'shop' }),
      profileOf: () => ({ catalog: new Catalog([], [], undefined, { plain: { names: ['a'], wildcards: [] } }) }),
    },
  });
  const ids = Array.from({ length: count }, (_, i) => String(i));
  for (const id of ids) replicas.reviewMember(id);
  replicas.skip('shop', pattern, undefined);
  state = 'up';
  for (const id of ids) replicas.reviewMember(id);
  return told;
}

it.each([
  [0, 1_024],
  [1_025, 1_025],
])('in a cluster that has had %i members, the last %i replicas that were down are remembered', (peak, count) => {
  const told = skipAndReturn(1_026, peak);
  expect([told.length, told.at(-1)]).toEqual([count, '1025']);
});

it('a replica is not told of an event that its plain handlers do not take', () => {
  expect(skipAndReturn(1, 0, 'b')).toEqual([]);
});
