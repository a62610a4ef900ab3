import type { LaneInterest } from '../../routing/directory/interest.js';

/** Audiences that are told apart for each zone. The events of earlier ones count as wanted by all. */
const MAX_AUDIENCES = 8;

/** Consecutive gossiped events of one audience. */
export interface GossipRun {
  /** The last segment that was sent, and how many events still wait for the links. */
  sequence: number;
  queued: number;
}

interface Entry {
  readonly run: GossipRun;
  /** Undefined for all zones. */
  readonly zone: string | undefined;
  /** The interests that are known not to match. */
  readonly bystanders: ReadonlySet<LaneInterest>;
}

/** The gossiped events of a lane that precede a direct one. Immutable, so that batches can share it. */
export class GossipOrder {
  constructor(private readonly entries: readonly Entry[] = []) {}

  append(run: GossipRun, zones: readonly string[] | undefined, bystanders: ReadonlySet<LaneInterest>): GossipOrder {
    let { entries } = this;
    for (const zone of zones ?? [undefined]) {
      const same = entries.filter(each => each.zone === zone && each.bystanders !== bystanders);
      if (same.length >= MAX_AUDIENCES) same.splice(0, 2, { ...same[1]!, bystanders: new Set() });
      entries = [...entries.filter(each => each.zone !== zone), ...same, { run, zone, bystanders }];
    }
    return new GossipOrder(entries);
  }

  /** The sequence of the last event for that zone and interest, by default for any. Infinity while it is queued. */
  last(zone?: string, interest?: LaneInterest): number {
    let sequence = 0;
    for (const { run, zone: only, bystanders } of this.entries) {
      if ((zone !== undefined && (only ?? zone) !== zone) || bystanders.has(interest!)) continue;
      sequence = Math.max(sequence, run.queued > 0 ? Infinity : run.sequence);
    }
    return sequence;
  }
}
