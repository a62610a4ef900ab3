import { sameEndpoint } from '../base/endpoint.js';
import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import type { IndirectProbes } from '../membership/indirect-probes.js';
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
import { FRAGMENT_BYTES, HEADER_BYTES, InterleavedParser, PROBE_KIND } from './message-framing.js';
import { MessageQueue, type QueuedMessage } from './message-queue.js';
import { PathMonitor } from './path-monitor.js';
import { ReceiveStream } from './receive-stream.js';
import { SendStream } from './send-stream.js';

/** A body may exceed `maxMessageBytes` by this much, for names and for the runtime's own messages. */
export const UNICAST_EXTRA_BYTES = 131_072;

/** An ack waits this long, or for this many bytes, for data to share its datagram. */
const ACK_DELAY_MS = 10;
const ACK_BYTES = 32_768;

/** Unicast bytes in a peer's outbox. The rest waits in the stream, where it does not hold back broadcasts. */
const MAX_OUTBOX_BYTES = 16_384;

/** Untransmitted bytes in the stream. The rest waits in the queue, where it can be overtaken or withdrawn. */
const MAX_UNSENT_BYTES = 16_384;

/** Retransmissions back off to the first interval while a silence is new, and then to the second, ms. */
const EARLY_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 1_000;
const EARLY_SILENCE_MS = 4_000;

const DIAL_RETRY_MS = 250;

/** Retransmission timeouts in a row before the peer is blamed. Fewer may only mean that this node was stalled. */
const STALL_RETRIES = 3;

/** A peer that has been silent for this long, despite retransmissions, may have dropped the session. */
const REDIAL_MS = 1_000;

/** A member that acknowledges nothing for this long is reported as unreachable. */
export const UNREACHABLE_MS = 20_000;

/** Links that are asked to probe a silent member. */
const HELPERS = 2;

/** Departed members whose receive offset is kept. */
const MAX_DEPARTED = 4_096;

const NO_BYTES = new Uint8Array(0);

export interface UnicastMessage {
  /** Messages of one lane arrive in order. */
  readonly lane: number;
  /** 1 to 254. */
  readonly kind: number;
  readonly id: number;
  readonly body: Uint8Array;
  /** Whether the body never changes, so that it need not be copied. */
  readonly isStable: boolean;
}

/** Both streams between this node and a member. It outlives sessions. */
interface Connection {
  readonly id: NodeId;
  readonly incoming: ReceiveStream;
  outgoing: SendStream | undefined;
  /** Created when a message first has to wait. */
  queue: MessageQueue | undefined;
  readonly path: PathMonitor;
  /** Never cancelled or postponed, so that a request does not re-arm the system timer. */
  readonly timer: Timer;
  ackAt: number;
  retryAt: number;
  busySince: number;
}

/** Reliable, at-most-once messages to single members, ordered within a lane. See docs/protocol/unicast.md. */
export class Unicast {
  /** Queued and unacknowledged bytes for all members. */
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
    private readonly probes: IndirectProbes,
  ) {}

  /** Returns the message if it has to wait. The caller limits `queuedBytes`. */
  send(to: NodeId, message: UnicastMessage, now: number): QueuedMessage | undefined {
    const { lane, kind, id, body, isStable } = message;
    const connection = this.connectionTo(to);
    const stream = this.openStream(connection, now);
    const before = bytesOf(connection);
    const isDirect =
      body.length <= FRAGMENT_BYTES &&
      connection.queue?.isEmpty !== false &&
      takesMore(connection, stream) &&
      this.peers.get(to)?.supports(Capability.unicast) === true;
    let queued: QueuedMessage | undefined;
    if (isDirect) stream.write(kind, id, body);
    else
      queued = (connection.queue ??= new MessageQueue()).push(lane, kind, id, isStable ? body : new Uint8Array(body));
    this.queuedBytes += bytesOf(connection) - before;
    return queued;
  }

  probe(to: NodeId, now: number): void {
    const connection = this.connectionTo(to);
    if (bytesOf(connection) > 0) return;
    this.openStream(connection, now).write(PROBE_KIND, 0, NO_BYTES);
    this.queuedBytes += HEADER_BYTES;
  }

  /** Takes a message back if none of it was transmitted. Returns whether it did. */
  withdraw(to: NodeId, message: QueuedMessage): boolean {
    const queue = this.connections.get(to)?.queue;
    if (queue === undefined) return false;
    const before = queue.bytes;
    const isWithdrawn = queue.withdraw(message);
    this.queuedBytes += queue.bytes - before;
    return isWithdrawn;
  }

  /** Takes back all such messages of a lane. */
  withdrawLane(to: NodeId, lane: number): void {
    const queue = this.connections.get(to)?.queue;
    if (queue === undefined) return;
    const before = queue.bytes;
    queue.withdrawLane(lane);
    this.queuedBytes += queue.bytes - before;
  }

  /** Queued and unacknowledged bytes for one member. */
  queuedFor(id: NodeId): number {
    const connection = this.connections.get(id);
    return connection === undefined ? 0 : bytesOf(connection);
  }

  /** Everything that was sent to the member before this time is acknowledged. */
  busySince(id: NodeId): number {
    return this.queuedFor(id) === 0 ? Infinity : this.connections.get(id)!.busySince;
  }

  /** Bytes of one lane that have not entered the stream. */
  queuedInLane(id: NodeId, lane: number): number {
    return this.connections.get(id)?.queue?.bytesIn(lane) ?? 0;
  }

  /** Discards what is queued for a member. A later message starts a new stream. */
  abandon(id: NodeId, now: number): void {
    const connection = this.connections.get(id);
    if (connection === undefined) return;
    this.queuedBytes -= bytesOf(connection);
    this.nextBase = Math.max(this.nextBase, connection.outgoing?.end ?? 0);
    connection.outgoing = connection.queue = undefined;
    if (this.members.isLive(id)) {
      const isUnsupported = this.peers.get(id)?.supports(Capability.unicast) === false;
      if (isUnsupported) connection.path.acknowledged(now);
      else if (connection.path.state !== 'responsive') this.probe(id, now);
      return;
    }
    connection.path.reset();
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
    for (const other of this.connections.values()) {
      if (other.outgoing !== undefined && this.hasReplaced(peer, other.id)) this.fail(other, 'replaced');
    }
    const connection = this.connections.get(peer.id);
    if (connection?.outgoing === undefined) return;
    connection.outgoing.probe();
    connection.path.reconnected();
    connection.retryAt = Infinity;
    this.active.add(connection);
  }

  /** Another member has tried to reach this one. */
  probedIndirectly(id: NodeId, isReached: boolean, now: number): void {
    const path = this.connections.get(id)?.path;
    const member = this.members.get(id);
    if (path === undefined || member === undefined) return;
    const isAnswering = this.handshakes.isAnsweredSince(member.endpoint, path.progressAt, id);
    path.probedIndirectly(isReached && member.state === 'up' && !isAnswering, now);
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
    if (stream.onAck(ack, now)) {
      connection.path.acknowledged(now);
      connection.retryAt = Infinity;
    }
    this.queuedBytes -= stream.acked - acked;
    if (bytesOf(connection) === 0) return;
    this.wakeAt(connection, stream.detectLoss(now));
    this.active.add(connection);
  }

  private connectionTo(id: NodeId): Connection {
    return this.connections.get(id) ?? this.createConnection(id);
  }

  private createConnection(member: NodeId): Connection {
    const { events, options } = this.context;
    const parser = new InterleavedParser(options.maxMessageBytes + UNICAST_EXTRA_BYTES, (kind, id, body, length) =>
      events.push({ type: 'unicast', from: member, kind, id, body, length }),
    );
    const connection: Connection = {
      id: member,
      incoming: new ReceiveStream(parser),
      outgoing: undefined,
      queue: undefined,
      path: new PathMonitor(state => events.push({ type: 'unicast_path', id: member, state })),
      timer: new Timer(now => this.timeout(connection, now)),
      ackAt: Infinity,
      retryAt: Infinity,
      busySince: 0,
    };
    this.connections.set(member, connection);
    return connection;
  }

  /** Prepares the connection for another message. */
  private openStream(connection: Connection, now: number): SendStream {
    if (bytesOf(connection) === 0) {
      connection.path.restart(now);
      connection.busySince = now;
      connection.retryAt = Infinity;
    }
    this.active.add(connection);
    return (connection.outgoing ??= new SendStream(++this.nextBase));
  }

  /** Returns false if data still waits for space in the outbox. */
  private transmit(connection: Connection, now: number): boolean {
    const { id, outgoing } = connection;
    const peer = this.peers.get(id);
    let isDone = true;
    if (outgoing !== undefined && bytesOf(connection) > 0) {
      if (peer?.supports(Capability.unicast)) isDone = this.sendData(connection, outgoing, peer, now);
      else if (peer !== undefined) this.context.events.push({ type: 'unicast_failed', id, reason: 'unsupported' });
      if (connection.retryAt === Infinity) {
        if (peer === undefined) this.dial(id, now);
        connection.retryAt = now + (peer === undefined ? DIAL_RETRY_MS : retryMs(outgoing, peer, connection.path, now));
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
    for (this.fill(connection, stream, peer); stream.canSend; this.fill(connection, stream, peer)) {
      if (peer.outbox.unicastBytes >= MAX_OUTBOX_BYTES) return false;
      writer.reset();
      if (connection.ackAt < Infinity && !connection.incoming.hasGap) this.writeAck(connection);
      if (stream.hasLost) counters.unicastRetransmissions++;
      writeUnicastData(writer, stream.next(peer.datagramSize.frameBytes - UNICAST_OVERHEAD, now));
      if (!this.peers.send(peer, Priority.unicast, writer.take())) break;
    }
    return true;
  }

  /** Moves queued messages into the stream. */
  private fill(connection: Connection, stream: SendStream, peer: Peer): void {
    const { queue } = connection;
    if (queue === undefined || queue.isEmpty) return;
    const before = bytesOf(connection);
    while (!queue.isEmpty && takesMore(connection, stream))
      queue.writeNext(stream, peer.supports(Capability.fragments));
    this.queuedBytes += bytesOf(connection) - before;
  }

  private writeAck(connection: Connection): void {
    writeUnicastAck(this.context.writer, connection.incoming.takeAck());
    connection.ackAt = Infinity;
  }

  private timeout(connection: Connection, now: number): void {
    const { id, outgoing, path } = connection;
    this.active.add(connection);
    if (outgoing === undefined) return;
    if (bytesOf(connection) === 0) return outgoing.release();
    this.wakeAt(connection, outgoing.detectLoss(now));
    if (now < connection.retryAt) return;
    connection.retryAt = Infinity;
    const peer = this.peers.get(id);
    // What congestion control still holds back is not lost.
    if (peer?.outbox.unicastBytes === 0) outgoing.probe();
    path.timedOut(peer !== undefined);
    if (path.state === 'responsive') return;
    // Queued messages stay out of the stream of a silent member, so something else must draw its ack.
    if (outgoing.queuedBytes === 0) {
      outgoing.write(PROBE_KIND, 0, NO_BYTES);
      this.queuedBytes += HEADER_BYTES;
    }
    if (path.takeIndirectProbe(now)) this.askOthers(connection);
    if (path.retries < STALL_RETRIES) return;
    if (now - path.progressAt >= UNREACHABLE_MS) this.fail(connection, 'unreachable');
    else if (peer !== undefined) {
      if (now - Math.max(peer.lastReceivedAt, path.progressAt) >= REDIAL_MS) this.dial(id, now);
      // The path may drop full datagrams only.
      peer.datagramSize.pathLimit.suspect(1, now);
    }
  }

  private askOthers({ id, path }: Connection): void {
    if (this.members.get(id)?.state !== 'up') return;
    const others = this.peers.links.filter(link => link.id !== id && !link.isUnresponsive);
    for (let i = 0; i < Math.min(HELPERS, others.length); i++) {
      this.probes.request(others[(path.retries + i) % others.length]!, id);
    }
  }

  /** Whether the peer has answered at the address of another member, whose process must then have ended. */
  private hasReplaced(peer: Peer, id: NodeId): boolean {
    const endpoint = (this.peers.get(id) ?? this.members.get(id))?.endpoint;
    return id !== peer.id && endpoint !== undefined && sameEndpoint(endpoint, peer.endpoint);
  }

  private fail({ id, path }: Connection, reason: 'unreachable' | 'replaced'): void {
    path.fallSilent(false);
    this.context.events.push({ type: 'unicast_failed', id, reason });
  }

  private dial(id: NodeId, now: number): void {
    const endpoint = this.members.get(id)?.endpoint;
    if (endpoint !== undefined) this.handshakes.dial(now, endpoint, id);
  }

  private wakeAt({ timer }: Connection, at: number): void {
    if (at < timer.at) this.context.timers.set(timer, at);
  }
}

function bytesOf({ outgoing, queue }: Connection): number {
  return (outgoing?.queuedBytes ?? 0) + (queue?.bytes ?? 0);
}

function takesMore({ path }: Connection, stream: SendStream): boolean {
  return path.state === 'responsive' && stream.end - stream.sent < MAX_UNSENT_BYTES;
}

/** The retransmission timeout, with exponential backoff. */
function retryMs({ roundTripMs, deviationMs }: SendStream, peer: Peer, path: PathMonitor, now: number): number {
  const expectedMs = roundTripMs ?? 2 * (peer.roundTrip.smoothedMs ?? peer.current.answeredAfterMs);
  const timeoutMs = expectedMs + 4 * deviationMs + 2 * ACK_DELAY_MS;
  const maxMs = now - path.progressAt < EARLY_SILENCE_MS ? EARLY_BACKOFF_MS : MAX_BACKOFF_MS;
  return Math.max(timeoutMs, Math.min(maxMs, timeoutMs * 2 ** path.retries));
}
