import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason: 'Writes are rechecked by default.',
    releases: ['0.15.0'],
    appliesTo: hasDefaultRechecks,
    ratios: { loads: 5.5 },
  },
  {
    reason: 'A handler loads what it has invalidated for each read, because its transaction may still be open.',
    releases: ['0.15.0'],
    appliesTo: readsOwnWrites,
    ratios: { loads: 2 },
  },
  {
    reason: 'With "distribute", such a handler causes more traffic too.',
    releases: ['0.15.0'],
    appliesTo: plan => readsOwnWrites(plan) && plan.cache?.options.distribute === true,
    ratios: { bytes: 1.5, zoneBytes: 1.5, datagrams: 1.5 },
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

function readsOwnWrites(plan: Plan): boolean {
  return hasDefaultRechecks(plan) && plan.cache?.readsAfterWrite !== 0;
}
