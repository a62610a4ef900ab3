import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason: 'Handlers yield to the event loop, so an instance with long turns can confirm an event one turn later.',
    releases: ['0.12.0'],
    appliesTo: ({ longTurns, calls }) => longTurns !== undefined && calls.confirms,
    ratios: { emitMs: 1.5 },
  },
  {
    reason:
      'An instance with a backlog of over 10 s for the CPU keeps sending acks and heartbeats, since its handlers yield.',
    releases: ['0.12.0'],
    appliesTo: hasLongCpuBacklog,
    ratios: { datagrams: 1.5 },
  },
  {
    reason: 'Requests draw no other traffic, so the acks of an instance that yields weigh more.',
    releases: ['0.12.0'],
    appliesTo: plan => hasLongCpuBacklog(plan) && plan.calls.kinds.every(kind => kind === 'request'),
    ratios: { datagrams: 1.7 },
  },
  {
    reason: 'An instance with a long backlog for the CPU reports it with "missed", instead of being silently late.',
    releases: ['0.12.0'],
    appliesTo: hasLongCpuBacklog,
    ratios: { missed: 2.5, warnings: 2 },
  },
  {
    reason: 'Since handlers yield, the last of a long backlog of events and requests can start later.',
    releases: ['0.12.0'],
    appliesTo: plan => hasLongCpuBacklog(plan) && plan.calls.kinds.includes('request'),
    ratios: { p99Ms: 1.4 },
  },
  {
    reason: 'A stopping instance ends a long backlog for the CPU after 5 s. It logs that, and confirmed emits fail.',
    releases: ['0.12.0', '0.13.0'],
    appliesTo: plan => hasLongCpuBacklog(plan) && plan.deploy !== undefined,
    ratios: { failedEmits: 1.6, warnings: 1.7 },
  },
  {
    reason: 'Callers wait for the confirmations that an instance with a long backlog for the CPU now sends.',
    releases: ['0.12.0'],
    appliesTo: plan => hasLongCpuBacklog(plan) && plan.calls.confirms,
    ratios: { emitMs: 2 },
  },
];

function hasLongCpuBacklog({ handlers, calls }: Plan): boolean {
  return calls.count * (handlers.computeMs ?? 0) - calls.durationMs > 10_000;
}
