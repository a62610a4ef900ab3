import { describe, expect, it } from 'vitest';
import { examine, findingTable } from '../compare/findings.js';
import { Dice } from '../compare/generated/dice.js';
import { drawPlan } from '../compare/generated/draw-plan.js';
import { hasHealthyNetwork } from '../compare/generated/plan.js';
import { RELEASE } from '../compare/releases.js';
import { averageOf } from '../compare/verdict.js';

const PLANS = Array.from({ length: 200 }, (_, i) => drawPlan(i + 1));

function side(label, figuresOf) {
  const made = [];
  async function runs(seeds) {
    while (made.length < seeds) made.push(figuresOf(made.length));
    return made.slice(0, seeds);
  }
  return { label, made, runs };
}

async function outcomeOf(...builds) {
  const sides = builds.map(each => side('build', typeof each === 'function' ? each : () => each));
  return (await examine(sides.slice(0, -1), sides.at(-1))).outcome;
}

describe('drawPlan()', () => {
  it('gives each number its own plan, and the same one every time', () => {
    expect(drawPlan(7)).toEqual(PLANS[6]);
    expect(new Set(PLANS.map(plan => JSON.stringify(plan))).size).toBe(PLANS.length);
  });

  it('gives at least half of the plans a healthy network', () => {
    expect(PLANS.filter(hasHealthyNetwork).length).toBeGreaterThanOrEqual(PLANS.length / 2);
  });

  it('mixes in the last release', () => {
    expect(new Set(PLANS.flatMap(({ mix }) => mix?.release ?? []))).toEqual(new Set([RELEASE]));
  });

  it.each([
    ['a rolling upgrade', ({ mix, deploy }) => mix && deploy],
    ['a late join with a cache', ({ lateJoin, cache }) => lateJoin?.forMs > 5_000 && cache],
    ['retries of keyed jobs', ({ calls, failures }) => calls.keys > 0 && failures?.attempts > 1],
    ['confirmed jobs', ({ calls }) => calls.confirms && calls.kinds.includes('group')],
    ['distribute', ({ cache }) => cache?.options.distribute],
    ['more than 16 listeners', ({ cluster }) => cluster.listeners > 16],
    ['hubs in several zones', ({ cluster }) => cluster.zones > 1 && cluster.strategy === 'hub-and-spoke'],
    ['all kinds together', ({ calls }) => new Set(calls.kinds).size === 4],
    ['scripts', ({ calls }) => calls.style === 'script'],
    ['mixed sizes under heavy loss', ({ calls, network }) => calls.sizes.length > 3 && network.loss > 0.13],
    ['a short queue', ({ limit }) => limit?.type === 'queue' && limit.bufferBytes < 8_000],
    [
      'a slow listener beside a fast one',
      ({ cluster, handlers }) => handlers.slowListeners === 1 && cluster.listeners > 1,
    ],
    ['an early kill with keyed jobs', ({ calls, deploy }) => calls.keys > 0 && deploy?.killAfterMs < 10_000],
    ['work after the grace period', ({ deploy }) => deploy?.lateWorkMs > 10_000],
    ['partitionTtlMs in a partition', ({ cache, partition }) => partition && cache?.options.partitionTtlMs],
    ['staleMs in an outage', ({ cache }) => cache?.outage && cache.options.staleMs],
    ['commitLagMs with late commits', ({ cache }) => cache?.commitMs && cache.options.commitLagMs],
    ['a writer that is killed before it invalidates', ({ cache }) => cache?.invalidateMs && cache.killsWriterAtMs],
    ['a mistake with transactions', ({ cache }) => cache?.hasMistake && cache.listsOrm],
    [
      'reads on a listener with long turns',
      plan => plan.longTurns?.turnMs >= 500 && plan.cache && hasHealthyNetwork(plan),
    ],
    ['a replica that is added in a shortage', ({ shortage }) => shortage?.addsAtMs && !shortage.newServiceMs],
    [
      'handlers that compute for longer than the promised 15 s',
      ({ calls, handlers }) => calls.kinds.includes('plain') && calls.count * handlers.computeMs > 15_000,
    ],
    ['handlers that compute beside a cache', ({ handlers, cache }) => handlers.computeMs && cache],
    ['a kill in a shortage', ({ shortage }) => shortage?.killsAtMs],
    ['a new service in a shortage', ({ shortage }) => shortage?.newServiceMs],
  ])('draws %s within 200 plans', (_, matches) => {
    expect(PLANS.some(matches)).toBe(true);
  });
});

describe('examine()', () => {
  it('runs one seed of a scenario that looks fine', async () => {
    const candidate = side('new', () => ({ p99Ms: 130 }));
    expect(await examine([side('old', () => ({ p99Ms: 100 }))], candidate)).toMatchObject({ outcome: 'fine' });
    expect(candidate.made).toHaveLength(1);
  });

  it.each([
    ['a delay just beyond its limit', { p99Ms: 100 }, { p99Ms: 131 }, 'worse'],
    ['a delay on the first seed only', { p99Ms: 100 }, seed => ({ p99Ms: seed === 0 ? 9_000 : 100 }), 'fine'],
    ['a loss on the first seed only', { lost: 0 }, seed => ({ lost: seed === 0 ? 1 : 0 }), 'unconfirmed'],
    ['a loss on every other seed', { lost: 0 }, seed => ({ lost: seed % 2 === 0 ? 1 : 0 }), 'worse'],
    ['a slower close', { closeMs: 100 }, { closeMs: 2_000 }, 'worse'],
    ['a duplicate on the first seed only', { duplicates: 0 }, seed => ({ duplicates: seed === 0 ? 1 : 0 }), 'worse'],
    ['a swap that the release has too', { swaps: 1 }, { swaps: 1 }, 'worse'],
    ['one job fewer', { finishedJobs: 20 }, { finishedJobs: 19 }, 'worse'],
    ['a fault that the release has too', { silentlyLate: 3 }, { silentlyLate: 3 }, 'fine'],
    ['a column that the release lacks', {}, { loads: 500 }, 'fine'],
  ])('judges %s', async (_, release, candidate, outcome) => {
    expect(await outcomeOf(release, candidate)).toBe(outcome);
  });

  it('tells a tripled delay from chance, although delays vary fivefold', async () => {
    const dice = new Dice(1);
    const noisy = factor => () => ({ p99Ms: factor * dice.between(100, 500) });
    async function countWorse(factor) {
      let count = 0;
      for (let i = 0; i < 200; i++) if ((await outcomeOf(noisy(1), noisy(1), noisy(factor))) === 'worse') count++;
      return count;
    }
    expect(await countWorse(1)).toBeLessThanOrEqual(1);
    expect(await countWorse(3)).toBeGreaterThan(180);
  });

  it('accepts a trade only if the candidate matches one release and loses no more', async () => {
    const safe = { lost: 0, bytes: 2e6 };
    const cheap = { lost: 5, bytes: 1e6 };
    expect(await outcomeOf(safe, cheap, safe)).toBe('trade');
    expect(await outcomeOf(safe, cheap, cheap)).toBe('worse');
    expect(await outcomeOf(safe, cheap, { lost: 0, bytes: 3e6 })).toBe('worse');
    expect(await outcomeOf(safe, { lost: 0, bytes: 1e6 }, safe)).toBe('worse');
  });

  it.each([
    ['a column within its limit', 'old', () => ({ warnings: 6 }), 'accepted'],
    ['a column beyond its limit', 'old', () => ({ warnings: 8 }), 'worse'],
    ['another release', 'older', () => ({ warnings: 6 }), 'worse'],
    ['a loss within its limit', 'old', () => ({ lost: 1 }), 'worse'],
    ['another column that needs more seeds', 'old', seed => ({ warnings: 6, p99Ms: seed % 2 ? 100 : 400 }), 'worse'],
  ])('with an accepted cost, judges %s', async (_, label, changesOf, outcome) => {
    const figures = { warnings: 0, lost: 0, p99Ms: 100 };
    const cost = { reason: 'A new warning.', releases: ['old'], ratios: { warnings: 8, lost: 8 } };
    const candidate = side('new', seed => ({ ...figures, ...changesOf(seed) }));
    expect(await examine([side(label, () => figures)], candidate, [cost])).toMatchObject({ outcome });
  });

  it.each(['duplicates', 'swaps'])('neither trades nor accepts %s', async column => {
    const faulty = { lost: 0, [column]: 1 };
    expect(await outcomeOf({ lost: 5, [column]: 0 }, faulty, faulty)).toBe('worse');

    const sides = [side('old', () => ({ [column]: 0 })), side('new', () => faulty)];
    const finding = await examine([sides[0]], sides[1], [{ releases: ['old'], ratios: { [column]: 7 } }]);
    expect(finding.outcome).toBe('worse');
    expect(await findingTable(finding, sides)).toContain('FORBIDDEN');
  });

  it('has no average of a delay that a later seed lacks', () => {
    expect(averageOf([{ p99Ms: 100 }, {}], 'p99Ms')).toBeUndefined();
  });

  it('prints the figures of every release', async () => {
    const sides = [100, 400, 410].map((p99Ms, i) => side(`v${i}`, () => ({ p99Ms })));
    const finding = await examine(sides.slice(0, 2), sides[2]);
    expect(await findingTable(finding, sides)).toMatch(/p99 ms +100 +400 +410 +WORSE than v0\n/);
  });
});
