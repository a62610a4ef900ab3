import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [];
