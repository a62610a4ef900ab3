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
    appliesTo: ({ cache }) => cache !== undefined && !('commitLagMs' in cache.options),
    ratios: { loads: 5.5 },
  },
];
