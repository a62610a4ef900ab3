import type { AcceptedCost } from './findings.js';
import type { Plan } from './generated/plan.js';

interface ConditionalCost extends AcceptedCost {
  appliesTo(plan: Plan): boolean;
}

/** What each deliberate change costs. Add an entry in a commit of its own, and delete it once its releases are no longer compared. */
export const ACCEPTED_COSTS: readonly ConditionalCost[] = [
  {
    reason: 'A handler loads each read of a key that it has invalidated, or it could miss its own commit.',
    releases: ['0.10.0'],
    appliesTo: ({ cache }) => cache !== undefined && cache.readsAfterWrite > 0,
    // Those loads fail while the database is down, as they do without a cache.
    ratios: { loads: 7, failedReads: 2 },
  },
  {
    reason: 'A replica that is alone in its zone warns once that "distribute" saves no loads.',
    releases: ['0.10.0'],
    appliesTo: ({ cache, cluster }) => cache?.options.distribute === true && cluster.zones > 1,
    ratios: { warnings: 7 },
  },
  {
    reason: 'Replicas of 0.10.0 share values only among themselves, so each release loads a key once.',
    releases: ['0.10.0'],
    appliesTo: ({ cache, mix }) => cache?.options.distribute === true && mix?.release === '0.10.0',
    ratios: { loads: 2 },
  },
  {
    reason:
      'An instance that stays far behind with its input raises and logs "missed", so that fewer events are silently late.',
    releases: ['0.10.0', '0.11.0'],
    appliesTo: ({ shortage }) => shortage !== undefined && shortage.forMs >= 10_000,
    ratios: { missed: 3, warnings: 2 },
  },
];
