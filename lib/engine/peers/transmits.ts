import type { Endpoint } from '../base/endpoint.js';
import { Fifo } from '../base/fifo.js';
import { DATA_OVERHEAD, NETWORK_DATAGRAM_BYTES } from '../base/limits.js';
import type { EngineContext } from '../context/engine-context.js';
import type { Handshakes } from '../crypto/handshake/handshakes.js';
import { Packer, type RunPlace } from './packer.js';
import type { PeerTable } from './peer-table.js';
import type { Peer } from './peer.js';

/**
 * Bounds memory when the socket is blocked and a peer keeps sending challenges. A lower value makes path validation
 * fail under load.
 */
export const MAX_OFF_PATH_PACKETS = 256;

/** The limit of `UDP_SEGMENT` on every kernel that has it. */
const MAX_RUN_BYTES = 65_000;

/** A datagram to send, or a run of them. The bytes stay valid until `Transmits.reuse()`. */
export interface Transmit {
  readonly to: Endpoint;
  readonly datagram: Uint8Array;
  /** In a run, the size of every datagram but the last, which may be shorter. */
  readonly segmentBytes: number | undefined;
}

/** Orders outgoing datagrams: those already sealed, handshakes, then peers in round robin. */
export class Transmits {
  /** Datagrams and runs that are sealed, and not taken yet. */
  private readonly runs = new Fifo<Transmit>();
  private readonly packer: Packer;

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly handshakes: Handshakes,
  ) {
    this.packer = new Packer(context);
  }

  /** The next datagram, or run if `takesRuns`; undefined if none is ready. */
  next(now: number, takesRuns: boolean): Transmit | undefined {
    const { peers, runs } = this;
    if (runs.length > 0) return runs.shift();
    const first = this.handshakes.outbox.transmits.shift();
    if (first !== undefined) return { to: first.to, datagram: this.counted(first.datagram), segmentBytes: undefined };
    for (let peer = peers.dequeue(); peer !== undefined; peer = peers.dequeue()) {
      // The frames of a unicast message need no padding, so their runs pay at any rate.
      const wantsRuns =
        peer.flow.wantsRuns || (peer.flow.hasRate && peer.outbox.unicastBytes > 2 * NETWORK_DATAGRAM_BYTES);
      const usesRuns = takesRuns && wantsRuns && peer.runLimit.maxLength(now) > 1;
      const transmit = usesRuns ? this.packRuns(peer, now) : this.packOne(peer, now);
      if (peer.outbox.hasControl || (!peer.outbox.isEmpty && !peer.paced.isSet)) peers.enqueue(peer);
      if (transmit !== undefined) return transmit;
    }
    return undefined;
  }

  /** Seals a frame as a datagram, past the outbox and the token bucket. Requires that the peer `isQuiet`. */
  sendAlone(peer: Peer, frame: Uint8Array, now: number): void {
    const datagram = this.packer.seal(peer, frame, now);
    if (datagram === undefined) return;
    peer.datagramSize.sent(datagram.length, 'data', now);
    this.sendSealed(peer.endpoint, datagram, peer);
  }

  /** Sends a frame of path validation, if any, to an address that need not be the peer's. */
  sendOffPath(peer: Peer, to: Endpoint, frame: Uint8Array | undefined, now: number): void {
    if (frame === undefined) return;
    if (this.runs.length >= MAX_OFF_PATH_PACKETS) return this.context.counters.drop('outbox_full');
    const datagram = this.packer.seal(peer, frame, now);
    if (datagram !== undefined) this.sendSealed(to, datagram);
  }

  sendSealed(to: Endpoint, datagram: Uint8Array, peer?: Peer): void {
    this.runs.push({ to, datagram: this.counted(datagram, peer), segmentBytes: undefined });
  }

  /** Releases all datagrams returned so far. Their slab is recycled unless others still use it. */
  reuse(): void {
    if (this.runs.length === 0) this.packer.reuse();
  }

  private packOne(peer: Peer, now: number): Transmit | undefined {
    const datagram = this.pack(peer, undefined, now);
    return datagram && { to: peer.endpoint, datagram, segmentBytes: undefined };
  }

  /** Packs what the token bucket releases, and cuts it into runs at a change of size or at the limit. Returns the first. */
  private packRuns(peer: Peer, now: number): Transmit | undefined {
    const { runs } = this;
    const { runLimit, current } = peer;
    let counter = current.sentCount;
    let total = 0;
    for (let first = this.pack(peer, 'first', now); first !== undefined;) {
      const size = first.length;
      const maxBytes = runLimit.maxLength(now) * size;
      let bytes = size;
      total += size;
      let next = this.packNext(peer, total, now);
      while (next !== undefined && next.length <= size && bytes % size === 0 && bytes < maxBytes) {
        bytes += next.length;
        total += next.length;
        next = this.packNext(peer, total, now);
      }
      const length = Math.ceil(bytes / size);
      if (length > 1) runLimit.onRun(current.remoteIndex, counter, length);
      counter += length;
      const datagram = bytes === size ? first : new Uint8Array(first.buffer, first.byteOffset, bytes);
      runs.push({ to: peer.endpoint, datagram, segmentBytes: bytes === size ? undefined : size });
      first = next;
    }
    return runs.shift();
  }

  /** A datagram that directly follows the last one in memory. Probes go alone, or their refusal would affect data. */
  private packNext(peer: Peer, total: number, now: number): Uint8Array | undefined {
    const { outbox, datagramSize } = peer;
    // A frame may have been queued before the size dropped.
    const max = Math.max(NETWORK_DATAGRAM_BYTES, datagramSize.bytes, DATA_OVERHEAD + outbox.nextUnicastBytes);
    if (outbox.isEmpty || datagramSize.hasProbe) return undefined;
    return total + max <= MAX_RUN_BYTES && this.packer.hasRoomFor(max) ? this.pack(peer, 'next', now) : undefined;
  }

  private pack(peer: Peer, run: RunPlace, now: number): Uint8Array | undefined {
    const datagram = this.packer.pack(peer, now, run);
    return datagram && this.counted(datagram, peer);
  }

  private counted(datagram: Uint8Array, peer?: Peer): Uint8Array {
    const { counters } = this.context;
    if (peer?.isRemote === false) counters.bytesSentWithinZone += datagram.length;
    else if (peer?.isObserver === false) counters.bytesSentAcrossZones += datagram.length;
    counters.datagramsSent++;
    counters.bytesSent += datagram.length;
    return datagram;
  }
}
