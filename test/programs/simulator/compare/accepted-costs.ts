import type { AcceptedCost } from './findings.js';

/** By scenario, what a deliberate change costs beside the named releases. Add an entry in a commit of its own. */
export const ACCEPTED_COSTS: Readonly<Record<string, AcceptedCost>> = {};
