import { expect, it } from 'vitest';
import { Balancer } from '../../../../lib/runtime/routing/load-balancing/load-balancer.js';

it.each([
  { excluded: [], chosen: 'near' },
  { excluded: ['near'], chosen: 'far' },
  { excluded: ['near', 'far'], chosen: 'swamped' },
  { excluded: ['near', 'far', 'swamped'], chosen: undefined },
])('a balancer chooses the best member that is not excluded: %j', ({ excluded, chosen }) => {
  const balancer = new Balancer('a', 0, undefined, id => id === 'swamped');
  const members = [
    { id: 'swamped', zone: 'a' },
    { id: 'near', zone: 'a' },
    { id: 'far', zone: 'b' },
  ];
  balancer.setMembers(members, () => ({ path: 'responsive', isSuspect: false, open: 0 }));
  expect(balancer.choose(excluded, 0)?.member.id).toBe(chosen);
});
