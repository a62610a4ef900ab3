import type { LaneInterest } from '../../routing/directory/interest.js';
import { GossipOrder, type GossipRun } from './gossip-order.js';
import { Positions, Topic } from './topic.js';

/** A lane records a position for each event, and not only for each batch, so its tables are compacted less often. */
const GROWTH = 8;

/** This node's own events of one lane. */
export class Lane {
  /** Stands for the lane in messages without events. */
  readonly topic: Topic;
  /** How many events were sent directly. A gossiped event's sequence is raised by it, so that all of them ascend. */
  offset = 0;
  /** Sequence of the last batch. */
  last = 0;
  /** Sequence of the last batch that has left the log. */
  lastExpired = 0;
  gossiped = new GossipOrder();
  gossipedAt = -Infinity;
  /** The run of the last event, if that was gossiped. */
  openRun: { readonly run: GossipRun; readonly bystanders: object } | undefined;
  /** The values of `last` and `offset` that were announced in the broadcast stream. */
  fence = { last: 0, offset: 0 };
  readonly positions = new Positions(GROWTH);
  /** The positions of the batches that have left the log. */
  readonly expired = new Positions(GROWTH);

  constructor(
    readonly name: string,
    readonly unicastLane: number,
  ) {
    this.topic = new Topic(name);
  }

  /** The run that the next gossiped event belongs to. @param bystanders also identifies the audience, and so the zones. */
  runFor(zones: readonly string[] | undefined, bystanders: ReadonlySet<LaneInterest>): GossipRun {
    if (this.openRun?.bystanders === bystanders) return this.openRun.run;
    const run = { sequence: 0, queued: 0 };
    this.gossiped = this.gossiped.append(run, zones, bystanders);
    this.openRun = { run, bystanders };
    return run;
  }
}
