import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import type { MemberTable } from '../membership/member-table.js';
import { Priority } from '../peers/outbox.js';
import type { Peer } from '../peers/peer.js';
import type { PeerTable } from '../peers/peer-table.js';
import { Capability } from '../wire/hello-payload.js';
import type { MessagePackReader } from '../wire/message-pack-reader.js';
import {
  readUnicastAck,
  readUnicastData,
  UNICAST_OVERHEAD,
  writeUnicastAck,
  writeUnicastData,
} from '../wire/unicast-frames.js';
import { HEADER_BYTES, MessageParser } from './message-framing.js';
import { ReceiveStream } from './receive-stream.js';
import { SendStream } from './send-stream.js';

/** A body may exceed `maxMessageBytes` by this much, for names and for the runtime's own messages. */
export const UNICAST_EXTRA_BYTES = 131_072;

/** An ack waits this long, or for this many bytes, for data to share its datagram. */
const ACK_DELAY_MS = 10;
const ACK_BYTES = 32_768;

/** Unicast bytes in a peer's outbox. The rest waits in the stream, where it does not hold back broadcasts. */
const MAX_OUTBOX_BYTES = 16_384;

const MAX_BACKOFF_MS = 1_000;
const DIAL_RETRY_MS = 250;

/** Retransmission timeouts in a row before the peer is blamed. Fewer may only mean that this node was stalled. */
const STALL_RETRIES = 3;

/** A peer that has been silent for this long, despite retransmissions, may have dropped the session. */
const REDIAL_MS = 1_000;

/** A member that acknowledges nothing for this long is reported as unreachable. */
const UNREACHABLE_MS = 20_000;

/** Departed members whose receive offset is kept. */
const MAX_DEPARTED = 4_096;

/** Both streams between this node and a member. It outlives sessions. */
interface Connection {
  readonly id: NodeId;
  readonly incoming: ReceiveStream;
  outgoing: SendStream | undefined;
  /** Never cancelled or postponed, so that a request does not re-arm the system timer. */
  readonly timer: Timer;
  ackAt: number;
  retryAt: number;
  retries: number;
  progressAt: number;
}

/** Reliable, ordered, at-most-once messages to single members. See docs/protocol/unicast.md. */
export class Unicast {
  /** Unacknowledged bytes for all members. */
  queuedBytes = 0;
  private readonly connections = new Map<NodeId, Connection>();
  private readonly departed = new Set<NodeId>();
  /** Connections that may have something to transmit. */
  private readonly active = new Set<Connection>();
  /** Exceeds every offset used so far, so that a new stream never overlaps an abandoned one. */
  private nextBase = 0;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly members: MemberTable,
    private readonly handshakes: Handshakes,
  ) {}

  /** Copies a message into the member's stream, and returns its offset. The caller limits `queuedBytes`. */
  send(to: NodeId, kind: number, id: number, body: Uint8Array, now: number): number {
    const connection = this.connectionTo(to);
    const stream = (connection.outgoing ??= new SendStream(++this.nextBase));
    const offset = stream.end;
    if (stream.queuedBytes === 0) this.progressed(connection, now);
    stream.write(kind, id, body);
    this.queuedBytes += HEADER_BYTES + body.length;
    this.nextBase = Math.max(this.nextBase, stream.end);
    this.active.add(connection);
    return offset;
  }

  /** How far the stream to a member has got. */
  progressOf(id: NodeId): Readonly<Pick<SendStream, 'acked' | 'sent' | 'end' | 'queuedBytes'>> | undefined {
    return this.connections.get(id)?.outgoing;
  }

  /** Whether the member has acknowledged nothing for a while, despite retransmissions. */
  isStalled(id: NodeId, now: number): boolean {
    const connection = this.connections.get(id);
    if (connection?.outgoing === undefined || connection.retries < STALL_RETRIES) return false;
    return now - connection.progressAt >= REDIAL_MS;
  }

  /** Discards what is queued for a member. A later message starts a new stream. */
  abandon(id: NodeId): void {
    const connection = this.connections.get(id);
    if (connection === undefined) return;
    this.queuedBytes -= connection.outgoing?.queuedBytes ?? 0;
    connection.outgoing = undefined;
    if (this.members.isLive(id)) return;
    connection.incoming.release();
    this.departed.delete(id);
    this.departed.add(id);
    if (this.departed.size <= MAX_DEPARTED) return;
    const oldest = this.departed.values().next().value!;
    this.departed.delete(oldest);
    const hasReturned = this.members.isLive(oldest) || this.connections.get(oldest)?.outgoing !== undefined;
    if (!hasReturned) this.connections.delete(oldest);
  }

  /** Tops up the outboxes. Called before each datagram is packed, so that the messages of one turn share frames. */
  flush(now: number): void {
    if (this.active.size === 0) return;
    for (const connection of this.active) if (this.transmit(connection, now)) this.active.delete(connection);
  }

  peerConnected(peer: Peer): void {
    const connection = this.connections.get(peer.id);
    if (connection?.outgoing === undefined) return;
    connection.outgoing.probe();
    connection.retries = 0;
    connection.retryAt = Infinity;
    this.active.add(connection);
  }

  onData(peer: Peer, reader: MessagePackReader, now: number): void {
    const data = readUnicastData(reader);
    if (data === undefined) return;
    const connection = this.connectionTo(peer.id);
    const result = connection.incoming.receive(data);
    if (result === 'refused') return this.context.counters.drop('unicast_window');
    peer.unicastAt = now;
    if (result === 'out_of_order' || connection.incoming.unackedBytes >= ACK_BYTES) {
      connection.ackAt = now;
      this.active.add(connection);
    } else if (connection.ackAt === Infinity) {
      connection.ackAt = now + ACK_DELAY_MS;
      this.context.timers.setEarlier(connection.timer, connection.ackAt);
    }
  }

  onAck(peer: Peer, reader: MessagePackReader, now: number): void {
    const ack = readUnicastAck(reader);
    const connection = this.connections.get(peer.id);
    if (ack === undefined || connection?.outgoing === undefined) return;
    const stream = connection.outgoing;
    const { acked } = stream;
    peer.unicastAt = now;
    if (stream.onAck(ack, now)) this.progressed(connection, now);
    this.queuedBytes -= stream.acked - acked;
    if (stream.queuedBytes === 0) return;
    this.wakeAt(connection, stream.detectLoss(now));
    this.active.add(connection);
  }

  private connectionTo(id: NodeId): Connection {
    return this.connections.get(id) ?? this.createConnection(id);
  }

  private createConnection(member: NodeId): Connection {
    const { events, options } = this.context;
    const parser = new MessageParser(options.maxMessageBytes + UNICAST_EXTRA_BYTES, (kind, id, body, length) =>
      events.push({ type: 'unicast', from: member, kind, id, body, length }),
    );
    const connection: Connection = {
      id: member,
      incoming: new ReceiveStream(parser),
      outgoing: undefined,
      timer: new Timer(now => this.timeout(connection, now)),
      ackAt: Infinity,
      retryAt: Infinity,
      retries: 0,
      progressAt: 0,
    };
    this.connections.set(member, connection);
    return connection;
  }

  private progressed(connection: Connection, now: number): void {
    connection.progressAt = now;
    connection.retries = 0;
    connection.retryAt = Infinity;
  }

  /** Returns false if data still waits for space in the outbox. */
  private transmit(connection: Connection, now: number): boolean {
    const { id, outgoing } = connection;
    const peer = this.peers.get(id);
    let isDone = true;
    if (outgoing !== undefined && outgoing.queuedBytes > 0) {
      if (peer?.supports(Capability.unicast)) isDone = this.sendData(connection, outgoing, peer, now);
      else if (peer !== undefined) this.context.events.push({ type: 'unicast_failed', id, reason: 'unsupported' });
      if (connection.retryAt === Infinity) {
        if (peer === undefined) this.dial(id, now);
        connection.retryAt = now + (peer === undefined ? DIAL_RETRY_MS : retryMs(outgoing, peer, connection.retries));
      }
      this.wakeAt(connection, connection.retryAt);
    }
    if (connection.ackAt <= now) {
      const { writer } = this.context;
      writer.reset();
      this.writeAck(connection);
      if (peer !== undefined) this.peers.send(peer, Priority.control, writer.take());
    }
    this.wakeAt(connection, connection.ackAt);
    return isDone;
  }

  private sendData(connection: Connection, stream: SendStream, peer: Peer, now: number): boolean {
    const { writer, counters } = this.context;
    while (stream.canSend) {
      if (peer.outbox.unicastBytes >= MAX_OUTBOX_BYTES) return false;
      writer.reset();
      if (connection.ackAt < Infinity && !connection.incoming.hasGap) this.writeAck(connection);
      if (stream.hasLost) counters.unicastRetransmissions++;
      writeUnicastData(writer, stream.next(peer.datagramSize.frameBytes - UNICAST_OVERHEAD, now));
      if (!this.peers.send(peer, Priority.unicast, writer.take())) break;
    }
    return true;
  }

  private writeAck(connection: Connection): void {
    writeUnicastAck(this.context.writer, connection.incoming.takeAck());
    connection.ackAt = Infinity;
  }

  private timeout(connection: Connection, now: number): void {
    const { id, outgoing } = connection;
    this.active.add(connection);
    if (outgoing === undefined) return;
    if (outgoing.queuedBytes === 0) return outgoing.release();
    this.wakeAt(connection, outgoing.detectLoss(now));
    if (now < connection.retryAt) return;
    connection.retryAt = Infinity;
    const peer = this.peers.get(id);
    // What congestion control still holds back is not lost.
    if (peer?.outbox.unicastBytes === 0) outgoing.probe();
    if (++connection.retries < STALL_RETRIES) return;
    if (now - connection.progressAt >= UNREACHABLE_MS) {
      this.context.events.push({ type: 'unicast_failed', id, reason: 'unreachable' });
    } else if (peer !== undefined) {
      if (now - Math.max(peer.lastReceivedAt, connection.progressAt) >= REDIAL_MS) this.dial(id, now);
      // The path may drop full datagrams only.
      peer.datagramSize.pathLimit.suspect(1, now);
    }
  }

  private dial(id: NodeId, now: number): void {
    const endpoint = this.members.get(id)?.endpoint;
    if (endpoint !== undefined) this.handshakes.dial(now, endpoint, id);
  }

  private wakeAt({ timer }: Connection, at: number): void {
    if (at < timer.at) this.context.timers.set(timer, at);
  }
}

/** The retransmission timeout, with exponential backoff. */
function retryMs({ roundTripMs, deviationMs }: SendStream, peer: Peer, retries: number): number {
  const expectedMs = roundTripMs ?? 2 * (peer.roundTrip.smoothedMs ?? peer.current.answeredAfterMs);
  const timeoutMs = expectedMs + 4 * deviationMs + 2 * ACK_DELAY_MS;
  return Math.max(timeoutMs, Math.min(MAX_BACKOFF_MS, timeoutMs * 2 ** retries));
}
