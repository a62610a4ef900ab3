import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { ReplicaCounts, TOGETHER_MS } from '../../../../lib/runtime/members/replica-counts.js';

const STEADY_MS = 60_000;

const seconds = (min, max) => fc.integer({ min, max }).map(count => 1_000 * count);
const STAY = fc
  .tuple(seconds(0, 400), fc.oneof(seconds(-3, 3), seconds(0, 400), fc.constant(Infinity)))
  .map(([joinedAt, lengthMs]) => ({ joinedAt, endedAt: joinedAt + lengthMs }));

/** The same count, by a walk over all stays. */
function sizeBefore(failed, stays) {
  const sizeAt = time => {
    const joinedBy = Math.max(time, failed.joinedAt + TOGETHER_MS);
    const stayedUntil = Math.min(joinedBy, failed.endedAt);
    return stays.filter(({ joinedAt, endedAt }) => joinedAt < joinedBy && endedAt >= stayedUntil).length;
  };
  let steadyAt = failed.endedAt;
  for (const time of stays.flatMap(Object.values).toSorted((a, b) => b - a))
    if (time < steadyAt && steadyAt - time < STEADY_MS) steadyAt = time;
  return Math.min(sizeAt(failed.endedAt), sizeAt(failed.joinedAt < steadyAt ? steadyAt : 0));
}

it('counts as a walk over all stays would', async () => {
  await fc.assert(
    fc.property(fc.array(STAY, { maxLength: 40, size: 'max' }), fc.array(STAY), (stays, forgotten) => {
      const counts = new ReplicaCounts();
      for (const stay of [...forgotten, ...stays]) counts.add(stay);
      for (const stay of forgotten) counts.delete(stay);
      const ended = stays.filter(({ endedAt }) => endedAt < Infinity);
      expect(ended.map(stay => counts.sizeBefore(stay, 0))).toEqual(ended.map(stay => sizeBefore(stay, stays)));
      expect(counts.steadySize(800_000 + STEADY_MS)).toBe(stays.length - ended.length);
    }),
    { seed: 1, numRuns: 200 },
  );
});
