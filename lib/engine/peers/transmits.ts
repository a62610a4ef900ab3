import type { Endpoint } from '../base/endpoint.js';
import { Fifo } from '../base/fifo.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import type { Packer } from './packer.js';
import type { PeerTable } from './peer-table.js';
import type { Peer } from './peer.js';

/**
 * Bounds memory when the socket is blocked and a peer keeps sending challenges. A lower value makes path validation
 * fail under load.
 */
export const MAX_OFF_PATH_PACKETS = 256;

/** A datagram to send. Its bytes stay valid until `Transmits.reuse()`. */
export interface Transmit {
  readonly to: Endpoint;
  readonly datagram: Uint8Array;
}

/** Orders outgoing datagrams: path validation, handshakes, then peers in round robin. */
export class Transmits {
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly packer: Packer,
    readonly offPath: OffPathPackets,
    private readonly handshakes: Handshakes,
  ) {}

  /** The next datagram, or undefined if none is ready. */
  next(now: number): Transmit | undefined {
    const { peers } = this;
    const { counters } = this.context;
    const first = this.offPath.shift() ?? this.handshakes.nextTransmit();
    if (first !== undefined) return this.counted(first.to, first.datagram);
    for (let peer = peers.dequeue(); peer !== undefined; peer = peers.dequeue()) {
      const datagram = this.packer.pack(peer, now);
      if (peer.outbox.hasControl || (!peer.outbox.isEmpty && !peer.paced.isSet)) peers.enqueue(peer);
      if (datagram === undefined) continue;
      if (!peer.isRemote) counters.bytesSentWithinZone += datagram.length;
      else if (!peer.isObserver) counters.bytesSentAcrossZones += datagram.length;
      return this.counted(peer.endpoint, datagram);
    }
    return undefined;
  }

  /** Releases all datagrams returned so far. Their slab is recycled unless off-path packets still use it. */
  reuse(): void {
    if (this.offPath.isEmpty) this.packer.reuse();
  }

  private counted(to: Endpoint, datagram: Uint8Array): Transmit {
    const { counters } = this.context;
    counters.datagramsSent++;
    counters.bytesSent += datagram.length;
    return { to, datagram };
  }
}

/** Datagrams that go elsewhere than to a peer's address: the two halves of path validation. */
export class OffPathPackets {
  private readonly waiting = new Fifo<{ to: Endpoint; datagram: Uint8Array }>();

  constructor(
    private readonly context: EngineContext,
    private readonly packer: Packer,
  ) {}

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  /** Seals a frame for the peer and queues it for this address; nothing when there is no frame. */
  push(peer: Peer, to: Endpoint, frame: Uint8Array | undefined, now: number): void {
    if (frame === undefined) return;
    if (this.waiting.length >= MAX_OFF_PATH_PACKETS) return this.context.counters.drop('outbox_full');
    const datagram = this.packer.seal(peer, frame, now);
    if (datagram !== undefined) this.waiting.push({ to, datagram });
  }

  shift(): { to: Endpoint; datagram: Uint8Array } | undefined {
    return this.waiting.shift();
  }
}
