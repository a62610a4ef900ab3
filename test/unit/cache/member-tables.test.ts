// Ten thousand whole nodes take too long, so these tests feed the tables themselves.
import { beforeEach, expect, it, vi } from 'vitest';
import { Homes } from '../../../lib/cache/distribution/homes.js';
import { GwyhCache } from '../../../lib/cache/index.js';
import { partsOf, startLab } from './cache-lab.js';

const idsOf = (name, length) => Array.from({ length }, (_, i) => `${name} ${i}`);
const MEMBERS = Array.from({ length: 10_000 }, (_, i) => i.toString(16).padStart(32, '0'));

let cluster, node, cache, writers;
beforeEach(async () => {
  ({ cluster, node } = await startLab(1));
  cache = partsOf(new GwyhCache(node, { namespace: 'shop' }));
  ({ writers } = cache.client.bus);
});

const leave = id => node['parts'].listeners.leave.emit(id);
const write = id => writers.record(id, 'cache', { kind: 'key', id: '/k' });
// Only a member that is remembered is known to write elsewhere.
const isRemembered = id => !writers.mayOwe({ id, isReplica: false, hasAnnouncedEnd: false }, cache);

it('10,000 writers are remembered, however many others have written and left', () => {
  MEMBERS.forEach(write);
  for (const id of idsOf('deployed', 20_000)) {
    write(id);
    leave(id);
  }
  expect(MEMBERS.filter(isRemembered)).toHaveLength(10_000);
});

it('the table of writers is bounded', () => {
  const ids = idsOf('crashed', 30_000);
  ids.forEach(write);
  expect(ids.filter(isRemembered)).toHaveLength(20_000);
});

it('the leaves of 10,000 members are remembered', () => {
  MEMBERS.forEach(leave);
  expect(MEMBERS.filter(id => cache.client.bus.departed.has(id))).toHaveLength(10_000);
});

it('10,000 silent homes are each asked once', async () => {
  // A closed node fails each request at once.
  await cluster.outcome(node.close());
  const request = vi.spyOn(node, 'request');
  const homes = new Homes(node, 'fetch');
  for (const id of [...MEMBERS, ...MEMBERS]) await homes.ask(id, { type: 'fetch', id: '/k', maxAgeMs: 0 }, Infinity);
  expect(request).toHaveBeenCalledTimes(10_000);
});
