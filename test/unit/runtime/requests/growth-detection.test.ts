import { expect, it } from 'vitest';
import { Log } from '../../../../lib/shared/log.js';
import { QueueGrowth, UnsentGrowth } from '../../../../lib/runtime/requests/queue-growth.js';

it.each([
  { growsAt: 5 },
  { waitedMs: 499, growsAt: -1 },
  { step: 2, growsAt: 10 },
  { start: 1_000, step: 50, growsAt: 15 },
  { intervalMs: 500, growsAt: 10 },
  { intervalMs: 5_000, growsAt: 5 },
  { intervalMs: 5_001, growsAt: -1 },
  { intervalMs: 8_000, waitedMs: 8_000, growsAt: 5 },
  { step: 0, growsAt: -1 },
])(
  'a queue keeps growing after five rises by a tenth and four requests, one to five seconds apart: %j',
  ({ start = 10, step = 4, waitedMs = 500, intervalMs = 1_000, growsAt }) => {
    const growth = new QueueGrowth();
    const verdicts = Array.from({ length: 20 }, (_, i) => growth.sample(start + i * step, waitedMs, i * intervalMs));
    expect(verdicts.indexOf(true)).toBe(growsAt);
  },
);

it('a queue that has become quick again starts counting anew', () => {
  const growth = new QueueGrowth();
  const verdicts = Array.from({ length: 12 }, (_, i) => growth.sample(4 * i, i === 4 ? 0 : 500, i * 1_000));
  expect(verdicts.indexOf(true)).toBe(9);
});

it.each([
  ['its own slow requests', {}, 1],
  ['nothing if replies are quick', { replyMs: 499 }, 0],
  ['nothing if the unsent requests are young', { unsentMs: 499 }, 0],
  ['nothing if those of another pattern pile up', { unsent: 'other' }, 0],
  ['nothing of requests that have no statistics', { unsent: undefined, pattern: undefined }, 0],
])('a caller whose unsent requests pile up warns of %s', (_, own, count) => {
  const { pattern, unsent, replyMs, unsentMs } = { pattern: 'job', unsent: 'job', replyMs: 500, unsentMs: 500, ...own };
  const lines = [];
  let now = 10_000;
  const list = () =>
    Array.from({ length: now / 250 - 39 }, (_each, i) => ({ pattern: unsent, startedAt: i ? now : now - unsentMs }));
  const growth = new UnsentGrowth(new Log({ warn: line => lines.push(line) }, []), list);
  for (; now < 18_000; now += 1_000) growth.replied({ pattern, startedAt: now - replyMs }, now);
  expect(lines).toEqual(Array(count).fill(expect.stringMatching(/"job".*keeps growing.*GWYH_REQUEST_OVERLOADED/)));
});

it('a caller walks its open requests at most every 250 ms', () => {
  const walks = [];
  let now = 1_000;
  const growth = new UnsentGrowth(undefined, () => (walks.push(now), []));
  for (; now <= 1_500; now += 50) growth.replied({ pattern: 'job', startedAt: 0 }, now);
  expect(walks).toEqual([1_000, 1_250, 1_500]);
});
