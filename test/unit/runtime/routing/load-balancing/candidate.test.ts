import { describe, expect, it } from 'vitest';
import { findAffine, hashOf } from '../../../../../lib/runtime/routing/load-balancing/affinity.js';
import { blend, Candidate } from '../../../../../lib/runtime/routing/load-balancing/candidate.js';

const NOW = 100_000;

/** Each request is an outcome, a latency that includes the slack of 10 ms, and a queue depth. All end at `NOW`. */
function after(...requests) {
  const candidate = new Candidate({ id: 'a' }, { open: 0 }, true);
  for (const [outcome, ...figures] of requests.map(each => each.split(' '))) {
    const [ms = 10, depth = 1] = figures.map(Number);
    candidate.begin(NOW - ms + 10);
    candidate.end(outcome, NOW - ms + 10, depth, NOW);
  }
  return candidate;
}

function withOpen(candidate, count) {
  for (let i = 0; i < count; i++) candidate.begin(NOW);
  return candidate;
}

const failures = count => Array(count).fill('failed');

it.each([
  ['is unknown at first', [], Infinity],
  ['is that of the first reply', ['replied 100'], 100],
  ['moves a quarter of the way on a logarithmic scale', ['replied 100', 'replied 1600'], 200],
  ['falls in the same way', ['replied 160', 'replied 10'], 80],
  ['ignores a withdrawn request', ['replied 100', 'withdrawn 900'], 100],
  ['ignores a quick error', ['replied 100', 'failed 20'], 100],
  ['follows a slow error', ['replied 100', 'failed 1600'], 200],
  ['ignores an early cancellation', ['replied 100', 'unanswered 20'], 100],
  ['jumps to that of an unanswered request', ['replied 100', 'unanswered 900'], 900],
  ['stays unknown without a reply', ['unanswered 900'], Infinity],
  ['still counts after five errors', ['replied 100', ...failures(5)], 100],
  ['is unknown after six', ['replied 100', ...failures(6)], Infinity],
])("a member's latency %s", (_, requests, ms) => {
  expect(after(...requests).measuredMs).toBeCloseTo(ms);
});

it('a reply after a long pause replaces the old latency', () => {
  const candidate = after('replied 1000');
  candidate.begin(2 * NOW);
  candidate.end('replied', 2 * NOW, 1, 2 * NOW + 10);
  expect(candidate.measuredMs).toBeCloseTo(20);
});

it('open requests are counted for the name and for the member', () => {
  const candidate = after();
  expect([candidate.begin(0), candidate.begin(0), candidate.health.open]).toEqual([1, 2, 2]);
  candidate.end('withdrawn', 0, 1, 0);
  expect([candidate.open, candidate.health.open]).toEqual([1, 1]);
});

describe('the failure rate', () => {
  it.each([
    [['failed'], 1 / 8],
    [['failed', 'failed'], 15 / 64],
    [['failed', 'replied'], 7 / 64],
    [['failed', 'unanswered'], 1 / 8],
    [['failed', ...Array(40).fill('replied')], 0],
  ])('follows each answer by an eighth (%#)', (outcomes, rate) => {
    expect(after(...outcomes).recentFailures(NOW)).toBe(rate);
  });

  it('decays over 5 s for choices, and is reported for a minute', () => {
    const candidate = after('failed');
    expect(candidate.successRate(NOW + 5_000)).toBeCloseTo(1 - 1 / 8 / Math.E, 6);
    expect([59_999, 60_000].map(ms => candidate.recentFailures(NOW + ms))).toEqual([1 / 8, 0]);
  });

  it('leaves a member a chance of one in a thousand', () => {
    expect(after(...failures(100)).successRate(NOW)).toBe(0.001);
  });
});

it.each([
  ['decays over four times itself while the member is idle', 1_000, 0, 4_000, 1_000 / Math.E],
  ['decays over 8 s at most', 5_000, 0, 8_000, 5_000 / Math.E],
  ['does not fall below the floor', 1_000, 0, 60_000, 50],
  ['stays while one request is open', 1_000, 1, 4_000, 1_000],
  ['stays while two are open for a short time', 1_000, 2, 500, 1_000],
  ['is the time without progress while two are open for longer', 1_000, 2, 4_000, 4_000],
])('the expected latency %s', (_, latencyMs, open, laterMs, expected) => {
  expect(withOpen(after(`replied ${latencyMs}`), open).expectedMs(50, NOW + laterMs)).toBeCloseTo(expected);
});

it('errors raise the expected time per successful request', () => {
  expect(after('replied 70', 'failed').expectedMs(10, NOW)).toBeCloseTo(80);
});

it.each([
  { open: 1, hoped: 200, feared: 400 },
  { open: 3, hoped: 400, feared: 400 },
  { open: 7, hoped: 400, feared: 800 },
])('a latency of 400 ms under four requests is scaled to the present queue: %j', ({ open, hoped, feared }) => {
  const candidate = withOpen(after('replied 400 4'), open);
  expect([candidate.hopedMs(10, NOW), candidate.fearedMs(10, NOW)]).toEqual([hoped, feared]);
});

it('the queue under which a latency was measured is averaged too, and an unanswered request had none', () => {
  expect(after('replied 400 1', 'replied 400 16').hopedMs(10, NOW)).toBeCloseTo(200);
  expect(after('replied 400 4', 'unanswered 900 4').hopedMs(10, NOW)).toBe(900);
  expect(withOpen(after(), 1).fearedMs(100, NOW)).toBe(200);
});

it.each([
  ['not after one slow reply', ['replied 20', 'replied 900'], 0, 20],
  ['after two', ['replied 900', 'replied 800'], 59_999, 800],
  ['for a minute only', ['replied 900', 'replied 800'], 60_000, 0],
  ['after one unanswered request', ['replied 20', 'unanswered 900'], 0, 900],
])('a high latency counts as sustained %s', (_, requests, laterMs, ms) => {
  expect(after(...requests).sustainedMs(NOW + laterMs)).toBe(ms);
});

it('a member with several open requests is stuck since the first of them, or since its last answer', () => {
  const candidate = withOpen(after(), 1);
  expect(candidate.sustainedMs(NOW + 700)).toBe(0);
  for (let i = 0; i < 2; i++) candidate.begin(NOW + 300);
  expect(candidate.sustainedMs(NOW + 700)).toBe(700);
  candidate.end('replied', NOW + 300, 3, NOW + 400);
  expect(candidate.sustainedMs(NOW + 700)).toBe(300);
});

it('half a step of the average gives the geometric mean', () => {
  expect(blend(4, 36, 0.5)).toBe(12);
});

const homesAmong = some => Array.from({ length: 200 }, (_, i) => findAffine(some, `key ${i}`).member.id);

it('keys spread over the members in any order, and a new member takes keys only for itself', () => {
  const members = [...'abcd'].map(id => new Candidate({ id }, {}, true));
  const [before, now] = [homesAmong(members.slice(0, 3)), homesAmong(members)];
  expect(homesAmong(members.toReversed())).toEqual(now);
  expect(new Set(now.filter((id, i) => id !== before[i]))).toEqual(new Set('d'));
  for (const id of 'abcd') expect(now.filter(each => each === id).length).toBeGreaterThan(30);
  expect(hashOf('ab')).not.toBe(hashOf('ba'));
});
