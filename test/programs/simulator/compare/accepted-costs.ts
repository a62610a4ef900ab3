import type { AcceptedCost } from './findings.js';

const READS_AFTER_WRITE = {
  reason: 'A handler loads each read of a key that it has invalidated, or it could miss its own commit.',
  releases: ['0.10.0'],
};
const ZONE_WARNING = {
  reason: 'A replica that is alone in its zone warns once that "distribute" saves no loads.',
  releases: ['0.10.0'],
};
const MIXED_FORMATS = {
  reason: 'Replicas of 0.10.0 share values only among themselves, so each release loads a key once.',
  releases: ['0.10.0'],
};
const CLOSING_WARNING = {
  reason: 'A closing node warns of the events that a kill would lose.',
  releases: ['0.9.0'],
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
  11085: { ...CLOSING_WARNING, limits: { warnings: 7 } },
  11093: { ...READS_AFTER_WRITE, limits: { loads: 600 } },
  11102: { ...MIXED_FORMATS, limits: { loads: 60 } },
  11134: { ...ZONE_WARNING, limits: { warnings: 2 } },
  11146: { ...READS_AFTER_WRITE, limits: { loads: 1_250 } },
  11151: { ...ZONE_WARNING, limits: { warnings: 6 } },
  11163: { ...READS_AFTER_WRITE, limits: { loads: 620 } },
  11168: { ...READS_AFTER_WRITE, limits: { loads: 460 } },
  // Those loads fail while the database is down, as they do without a cache.
  11173: { ...READS_AFTER_WRITE, limits: { loads: 1_550, failedReads: 800 } },
  11191: { ...CLOSING_WARNING, limits: { warnings: 3 } },
};
