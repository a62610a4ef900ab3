import type { AcceptedCost } from './findings.js';

const READS_AFTER_WRITE = {
  reason: 'A handler loads each read of a key that it has invalidated, or it could miss its own commit.',
  releases: ['0.10.0'],
};
const ZONE_WARNING = {
  reason: 'A replica that is alone in its zone warns once that "distribute" saves no loads.',
  releases: ['0.10.0'],
};

/** By scenario, what a deliberate change costs beside the named releases. Add an entry in a commit of its own. */
export const ACCEPTED_COSTS: Readonly<Record<string, AcceptedCost>> = {
  52: { ...READS_AFTER_WRITE, limits: { loads: 1_100 } },
  11003: { ...ZONE_WARNING, limits: { warnings: 5 } },
  11004: { ...READS_AFTER_WRITE, limits: { loads: 230 } },
  11032: { ...READS_AFTER_WRITE, limits: { loads: 1_600 } },
  11051: { ...READS_AFTER_WRITE, limits: { loads: 700 } },
  11066: { ...READS_AFTER_WRITE, limits: { loads: 280 } },
  11072: { ...ZONE_WARNING, limits: { warnings: 5 } },
  11075: { ...READS_AFTER_WRITE, limits: { loads: 820 } },
  11084: { ...READS_AFTER_WRITE, limits: { loads: 1_500 } },
  11093: { ...READS_AFTER_WRITE, limits: { loads: 600 } },
};
