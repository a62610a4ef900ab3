import { type Endpoint, formatEndpoint } from '../../../engine/index.js';
import type { Log } from '../../../shared/index.js';
import { SILENT_SEED_MS } from '../../network/discovery/seed-contacts.js';
import type { LostMembers } from '../../members/lost-members.js';
import type { MemberLabels } from './member-labels.js';

/** Losses within this time are one incident, ms. A node without any link takes nearly this long to give up its members. */
const AT_ONCE_MS = 60_000;

/** A warning names this many members or seeds, and counts the rest. */
const MAX_NAMED = 3;

/** Logs that a node may be cut off from a part of its cluster. */
export class PartitionWarnings {
  private warnedOfLossAt = -Infinity;
  private silentSeeds = new Set<string>();

  constructor(
    private readonly logger: Log,
    private readonly labels: Pick<MemberLabels, 'nameOf'>,
  ) {}

  /** @param remaining the number of live members. */
  membersLost(members: Pick<LostMembers, 'since'>, remaining: number, now: number): void {
    const lost = members.since(now - AT_ONCE_MS);
    const isSingleCrash = lost.length === 1 && remaining > 0;
    const isHalf = lost.length > 0 && lost.length >= remaining;
    if (!isHalf || isSingleCrash || now - this.warnedOfLossAt < AT_ONCE_MS) return;
    this.warnedOfLossAt = now;
    this.logger.warn(
      'GWYH_CLUSTER_CONTACT_LOST',
      `Lost contact with ${lost.length} of ${lost.length + remaining} members: ` +
        `${summarize(lost.map(id => this.labels.nameOf(id)))}. Unless they have crashed, this instance is cut off ` +
        'from their events and cache invalidations. Check that they are running and reachable over UDP.',
    );
  }

  /** Names each seed once for as long as it is listed. */
  seedsSilent(seeds: readonly Endpoint[]): void {
    const names = seeds.map(formatEndpoint);
    const added = names.filter(name => !this.silentSeeds.has(name));
    this.silentSeeds = new Set(names);
    if (added.length === 0) return;
    this.logger.warn(
      'GWYH_CLUSTER_SEEDS_SILENT',
      `Some seeds have not answered once in ${SILENT_SEED_MS / 60_000} minutes: ${summarize(added)}. Instances ` +
        'there get no events or cache invalidations from this one. Allow UDP in both directions, and check that ' +
        'keys, cluster name and clocks match. If a host is gone, remove it from "peers" (GWYH_PEERS).',
    );
  }
}

/** @param missing the names of the members that are lost or silent. */
export function explainPartition(missing: readonly string[]): string {
  return missing.length > 0 ? `Missing: ${summarize(missing)}.` : 'No seed in "peers" (GWYH_PEERS) has answered.';
}

function summarize(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : '';
  return names.slice(0, MAX_NAMED).join(', ') + more;
}
