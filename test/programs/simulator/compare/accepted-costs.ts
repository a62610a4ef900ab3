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
  {
    reason: 'An instance whose timers keep firing late logs that it is short of CPU.',
    releases: ['0.11.0'],
    appliesTo: ({ longTurns }) => longTurns !== undefined,
    ratios: { warnings: 2 },
  },
  {
    reason: 'A failed first lookup is repeated after a second, so the instance joins sooner and is sent more events.',
    releases: ['0.11.0'],
    appliesTo: ({ lateJoin }) => lateJoin?.cause === 'dns' && lateJoin.forMs < 5_000,
    ratios: { bytes: 1.4, zoneBytes: 1.4, datagrams: 1.4 },
  },
  {
    reason: 'Handlers yield to the event loop, so an instance with long turns can confirm an event one turn later.',
    releases: ['0.11.0', '0.12.0'],
    appliesTo: ({ longTurns, calls }) => longTurns !== undefined && calls.confirms,
    ratios: { emitMs: 1.5 },
  },
  {
    reason:
      'Handlers that compute yield to the event loop. Their instance keeps sending acks and heartbeats, and reports its ' +
      'backlog with "missed". Jobs share the time with other messages, and callers wait for confirmations that now arrive.',
    releases: ['0.11.0', '0.12.0'],
    appliesTo: ({ handlers }) => handlers.computeMs !== undefined,
    ratios: { datagrams: 2.5, missed: 2, warnings: 2, emitMs: 2, jobP99Ms: 1.5 },
  },
];
