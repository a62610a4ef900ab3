import type { EngineContext } from '../../context/engine-context.js';
import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';
import { type IhaveEntry, writeIhaves } from '../../wire/ihave-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';

interface StreamStart extends IhaveEntry {
  readonly sentAt: number;
}

/** Tells a new link this stream's position, so that it expects all later segments. Repeats that until answered. */
export class StreamStarts {
  /** Every peer that has been a link. The value is undefined once acknowledged. */
  private readonly byPeer = new Map<Peer, StreamStart | undefined>();

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly own: OriginStream,
  ) {}

  /** Sends the position the first time that a peer becomes a link. */
  linked(peer: Peer, now: number): void {
    if (this.byPeer.has(peer)) return;
    const { idBytes, boot, newest, newestAt } = this.own;
    this.byPeer.set(peer, { idBytes, boot, newest, newestAt, sentAt: now });
    this.send(peer, now);
  }

  /** Piggybacks the position on a heartbeat, which is also how a new feed learns that it is a link. */
  heartbeatSent(peer: Peer, now: number): void {
    if (peer.isLink && !this.byPeer.has(peer)) this.linked(peer, now);
    else this.send(peer, now);
  }

  /** A reply to a later heartbeat acknowledges the position. */
  heartbeatAnswered(peer: Peer, sentAt: number): void {
    const start = this.byPeer.get(peer);
    if (start !== undefined && sentAt > start.sentAt) this.byPeer.set(peer, undefined);
  }

  peerGone(peer: Peer): void {
    this.byPeer.delete(peer);
  }

  private send(peer: Peer, now: number): void {
    const start = this.byPeer.get(peer);
    if (start === undefined) return;
    for (const frame of writeIhaves(this.context.writer, [start], now)) {
      this.peers.send(peer, Priority.control, frame);
    }
  }
}
