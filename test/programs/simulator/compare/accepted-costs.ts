import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason: 'Writes are rechecked by default. Those of a job cost most, and the scenarios write only from jobs.',
    releases: ['0.15.0'],
    appliesTo: hasDefaultRechecks,
    ratios: { loads: 5.5 },
  },
  {
    reason: 'With "distribute", rechecks cost traffic too, and a larger share of the loads.',
    releases: ['0.15.0'],
    appliesTo: plan => hasDefaultRechecks(plan) && plan.cache?.options.distribute === true,
    ratios: { loads: 1.5, bytes: 1.5, zoneBytes: 1.5, datagrams: 1.5 },
  },
  {
    reason: 'While an entry awaits a recheck, "verify" can take a forgotten invalidation for a late commit.',
    releases: ['0.15.0'],
    appliesTo: hasDefaultRechecks,
    ratios: { hiddenMistakes: 2 },
  },
];

function hasDefaultRechecks({ cache }: Plan): boolean {
  return cache !== undefined && !('commitLagMs' in cache.options);
}
