import { Reconciliation } from '../../../../lib/engine/reconciliation/reconciliation.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { positionElements, readPositions } from '../../../../lib/engine/wire/position-codec.js';
import { frameReader, framesTo } from '../../../support/engine/engine-lab.js';
import { BOOT } from '../broadcast/broadcast-lab.js';
import { GossipLab, ORIGIN_ID } from '../broadcast/gossip-lab.js';

/** One node that exchanges stream positions with its links. */
export class ReconciliationLab extends GossipLab {
  readonly reconciliation = new Reconciliation(
    this.context,
    this.peers,
    this.members,
    this.dissemination.streams,
    this.dissemination,
  );

  link(number, options = {}) {
    const peer = super.link(number, options);
    this.reconciliation.linkChanged(peer, this.now);
    return peer;
  }

  /** Lets time pass while all links are heard. */
  passConnected(ms) {
    for (const end = this.now + ms; this.now < end; this.pass(Math.min(1_000, end - this.now))) {
      for (const peer of this.peers.links) this.peers.received(peer, peer.current, this.now);
    }
  }

  /** Page 7 arrives. By default its sender has all of the stream, which began after this node joined. */
  report(peer, highest, fields = {}) {
    const usual = {
      id: ORIGIN_ID,
      boot: BOOT,
      ageMs: 0,
      settled: highest,
      expired: 0,
      baseline: 0,
      isExact: true,
      isTracked: true,
    };
    const { reader } = frameReader([Frame.positions, 7, [positionElements({ ...usual, highest, ...fields })]]);
    this.reconciliation.onPositions(peer, reader, this.now);
  }

  ack(peer, pageId, { joinedAt = -1, received = 0 } = {}) {
    const { reader } = frameReader([Frame.positionsAck, pageId, this.now - joinedAt, received]);
    this.reconciliation.onAck(peer, reader, this.now);
  }

  /** Acknowledges the pages that wait for the peer, and those that follow. Returns their records. */
  recordsTo(peer, ack = {}) {
    const records = [];
    for (let frames = framesTo(peer); frames.length > 0; frames = framesTo(peer)) {
      for (const frame of frames.filter(([type]) => type === Frame.positions)) {
        this.ack(
          peer,
          readPositions(frameReader(frame).reader, record => records.push(record)),
          ack,
        );
      }
    }
    return records;
  }

  /** The same for the records that a heartbeat takes along. */
  heartbeat(peer, ack = {}) {
    this.reconciliation.heartbeatSent(peer, this.now);
    return this.recordsTo(peer, ack);
  }
}

export const acksTo = peer =>
  framesTo(peer)
    .filter(([type]) => type === Frame.positionsAck)
    .map(([, pageId, memberForMs, received]) => ({ pageId, memberForMs, received }));
