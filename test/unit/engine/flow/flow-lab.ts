import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { Poller } from '../../../../lib/engine/flow/poller.js';
import { ProgressReporter } from '../../../../lib/engine/flow/progress-reporter.js';
import { readPoll, readProgress } from '../../../../lib/engine/wire/flow-frames.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { frameReader, framesTo } from '../../../support/engine/engine-lab.js';
import { GossipLab, ORIGIN_ID } from '../broadcast/gossip-lab.js';

/** Idle handlers, unless the fields say otherwise. */
export const loadOf = (fields = {}) => ({
  utilization: 0,
  waiting: 0,
  room: Infinity,
  ...fields,
});

/** One node's flow control. */
export class FlowLab extends GossipLab {
  readonly reporter = new ProgressReporter(
    this.context,
    this.peers,
    this.members,
    this.dissemination.streams,
    this.dissemination.tree,
  );
  readonly poller = new Poller(this.context, this.peers, this.dissemination, this.reporter, 0);
  private round = 0;

  /** A poll arrives, by default of the next round. */
  poll(
    peer,
    sequence,
    { round = ++this.round, held = sequence, leftBehind = [], zones = null, origin = ORIGIN_ID } = {},
  ) {
    const frame = [Frame.poll, nodeIdToBytes(origin), round, sequence, held, leftBehind.map(nodeIdToBytes), zones];
    this.reporter.onPoll(peer, frameReader(frame).reader, this.now);
  }
}

/** Empties a peer's outbox, and returns the polls in it. */
export const pollsTo = peer =>
  framesTo(peer)
    .filter(([type]) => type === Frame.poll)
    .map(frame => readPoll(frameReader(frame).reader));

/** Empties a peer's outbox, and returns the progress reports in it. */
export const reportsTo = peer =>
  framesTo(peer)
    .filter(([type]) => type === Frame.progress)
    .map(frame => readProgress(frameReader(frame).reader, frame.length));
