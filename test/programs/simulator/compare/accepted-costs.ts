import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason: 'A stopping instance ends a long backlog for the CPU after 5 s. It logs that, and confirmed emits fail.',
    releases: ['0.13.0'],
    appliesTo: plan => hasLongCpuBacklog(plan) && plan.deploy !== undefined,
    ratios: { failedEmits: 1.6, warnings: 1.7 },
  },
  {
    reason: 'A crash expires older entries, so their reads load again, and fail while the database is down.',
    releases: ['0.13.0'],
    appliesTo: ({ cache, shortage }) => cache?.outage !== undefined && shortage?.killsAtMs !== undefined,
    ratios: { loads: 2, failedReads: 16 },
  },
  {
    reason: 'A sender logs the events that were outstanding when a slow listener, or one on a full link, stopped.',
    releases: ['0.13.0'],
    appliesTo: ({ handlers, limit, deploy }) =>
      (handlers.slowListeners > 0 || limit !== undefined) && deploy !== undefined,
    ratios: { warnings: 1.5 },
  },
];

function hasLongCpuBacklog({ handlers, calls }: Plan): boolean {
  return calls.count * (handlers.computeMs ?? 0) - calls.durationMs > 10_000;
}
