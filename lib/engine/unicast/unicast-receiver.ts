import type { NodeId } from '../base/node-id.js';
import type { EngineContext } from '../context/engine-context.js';
import { Priority } from '../peers/outbox.js';
import type { Peer } from '../peers/peer.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Transmits } from '../peers/transmits.js';
import type { MessagePackWriter } from '../wire/message-pack-writer.js';
import { type UnicastAck, type UnicastData, writeUnicastAck } from '../wire/unicast-frames.js';
import { CONFINE_KIND, MessageParser } from './message-framing.js';
import type { PathSelector } from './path-selector.js';
import { ReceiveStream } from './receive-stream.js';
import type { Relays } from './relays.js';

/** A body may exceed `maxMessageBytes` by this much, for names and for the runtime's own messages. */
export const UNICAST_EXTRA_BYTES = 131_072;

interface ReceiverHost {
  readonly transmits: Pick<Transmits, 'sendAlone'>;
  readonly relays: Pick<Relays, 'send'>;
}

/** The receiving direction of a connection. Raises the member's messages, and acknowledges data on the path that it took. */
export class UnicastReceiver {
  readonly parser: MessageParser;
  receivedAt = -Infinity;
  readonly stream: ReceiveStream;
  /** The relay that brought the last data, if any. */
  private via: NodeId | undefined;
  /** The relays that have brought data since the last ack. */
  private readonly ackVia = new Set<NodeId>();
  /** Whether a relay has brought data since the direct path was last up to date. Its frames may have skipped that path. */
  private wasRelayed = false;

  constructor(
    private readonly id: NodeId,
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly host: ReceiverHost,
    selector: Pick<PathSelector, 'confine'>,
  ) {
    const { events, options } = context;
    this.parser = new MessageParser(options.maxMessageBytes + UNICAST_EXTRA_BYTES, (kind, message, body, length) => {
      if (kind === CONFINE_KIND) selector.confine();
      else events.push({ type: 'unicast', from: id, via: this.via, kind, id: message, body, length });
    });
    this.stream = new ReceiveStream(this.parser);
  }

  /** Whether an ack is pending, on any path. */
  get owesAck(): boolean {
    return this.stream.ackAt < Infinity || this.ackVia.size > 0;
  }

  /** Returns when `sendDueAcks()` must be called: now, or at `ackAt`. @param peer the member, or a relay. */
  receive(peer: Peer, data: UnicastData, now: number): 'ack_now' | 'ack_later' | 'refused' {
    const { stream } = this;
    this.via = peer.id === this.id ? undefined : peer.id;
    const result = stream.receive(data);
    if (result === 'refused') {
      this.context.counters.drop('unicast_window');
      return 'refused';
    }
    this.receivedAt = now;
    if (this.via !== undefined) {
      this.ackVia.add(peer.id);
      this.wasRelayed = true;
      // If only the relay's ack were prompt, a good direct path would look silent.
      stream.expediteAck(now);
      return 'ack_now';
    }
    // The acks of a stream do the job of a broadcast's NACK.
    const hasSkipped = stream.recordDirect(data.number, peer.connectedAt);
    if (hasSkipped) this.context.counters.repairsRequested++;
    const isDue = stream.scheduleAck(data, result === 'in_order' && !hasSkipped, now);
    return isDue ? 'ack_now' : 'ack_later';
  }

  /** Early data gets no ack of its own: its relayed copy does, or its repetition after the handshake. */
  receiveEarly(data: UnicastData): void {
    this.via = undefined;
    if (this.stream.receive(data) === 'refused') this.context.counters.drop('unicast_window');
  }

  /** @param peer the member, if there is a session. */
  sendDueAcks(peer: Peer | undefined, now: number): void {
    if (this.stream.ackAt <= now) this.ackDirectly(peer, now);
    if (this.ackVia.size > 0) this.ackRelayed();
  }

  /** Lets data on the direct path carry the pending ack, unless that has a gap to report. */
  piggybackAck(writer: MessagePackWriter): void {
    const { stream } = this;
    if (stream.ackAt < Infinity && !stream.hasGap)
      writeUnicastAck(writer, this.takeDirectAck(), this.context.ownDelay.seconds);
  }

  private ackDirectly(peer: Peer | undefined, now: number): void {
    const frame = this.takeAck(true);
    if (peer?.isQuiet(now)) this.host.transmits.sendAlone(peer, frame, now);
    else if (peer !== undefined) this.peers.send(peer, Priority.control, frame);
  }

  private ackRelayed(): void {
    const relayed = { from: this.context.options.id, to: this.id, flags: 0, frame: this.takeAck(false) };
    for (const id of this.ackVia) {
      const relay = this.peers.get(id);
      if (relay !== undefined) this.host.relays.send(relay, relayed);
    }
    this.ackVia.clear();
  }

  private takeAck(isDirect: boolean): Uint8Array {
    const { writer } = this.context;
    writer.reset();
    writeUnicastAck(writer, isDirect ? this.takeDirectAck() : this.stream.takeAck(), this.context.ownDelay.seconds);
    return writer.take();
  }

  private takeDirectAck(): UnicastAck {
    const ack = this.stream.takeAck(true);
    if (ack.hasLost && !this.wasRelayed)
      this.context.options.onTransition?.({ subject: 'loss', member: this.id, direction: 'inbound' });
    if (ack.lag === 0 && !this.stream.hasGap) this.wasRelayed = false;
    return ack;
  }
}
