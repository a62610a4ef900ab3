import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason:
      'An instance that stays far behind with its input raises and logs "missed", so that fewer events are silently late.',
    releases: ['0.11.0'],
    appliesTo: ({ shortage }) => shortage !== undefined && shortage.forMs >= 10_000,
    ratios: { missed: 3, warnings: 2 },
  },
];
