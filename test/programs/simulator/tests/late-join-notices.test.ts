import { expect, it } from 'vitest';
import { LateJoinNotices } from '../compare/generated/late-join-notices.js';

const LINE = 'Missed events: this instance took 6 s to find the other running instances';
const RELEASED_LINE = 'Missed events: this instance ran beside others for 6 s before it joined them.';

it.each([
  [1, 'missed after a late join', [6_000], [6_500], [LINE]],
  [1, 'the same in 0.16.0', [6_000], [6_500], [RELEASED_LINE]],
  [1, 'a notice that is repeated', [6_000], [6_500, 7_500], [LINE, LINE]],
  [0, 'a timely join', [4_000], [4_500], [LINE]],
  [0, 'a second join', [100, 6_000], [6_500], [LINE]],
  [0, 'missed long after the join', [6_000], [9_000], [LINE]],
  [0, 'missed with another cause', [6_000], [6_500], ['Missed events: 3 were lost.']],
])('LateJoinNotices counts %i for %s', (count, _, joinTimes, missedTimes, warnings) => {
  const notices = new LateJoinNotices();
  for (const at of joinTimes) notices.recordJoin(0, 0, at);
  for (const at of missedTimes) notices.recordMissed(0, at);
  expect(notices.count(warnings)).toBe(count);
});
