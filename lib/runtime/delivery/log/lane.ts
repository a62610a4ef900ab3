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
  /** Whether the last event was gossiped. */
  followsGossip = false;
  /** The values of `last` and `offset` that were announced in the broadcast stream. */
  fence = { last: 0, offset: 0 };
  readonly positions = new Positions(GROWTH);
  /** The positions of the batches that have left the log. */
  readonly expired = new Positions(GROWTH);
  private latest: { run: GossipRun; bystanders: object } | undefined;

  constructor(
    readonly name: string,
    readonly unicastLane: number,
  ) {
    this.topic = new Topic(name);
  }

  /** The run that the next gossiped event belongs to. @param bystanders also identifies the audience, and so the zones. */
  runFor(zones: readonly string[] | undefined, bystanders: ReadonlySet<LaneInterest>): GossipRun {
    if (this.followsGossip && this.latest?.bystanders === bystanders) return this.latest.run;
    const run = { sequence: 0, queued: 0 };
    this.gossiped = this.gossiped.append(run, zones, bystanders);
    this.latest = { run, bystanders };
    this.followsGossip = true;
    return run;
  }
}
