import type { GwyhEngine, Transmit } from '../../../engine/index.js';
import type { DatagramSocket } from '../../network/datagram-network.js';

/**
 * While this much waits in the socket, no more is taken from the engine, whose queues are bounded; bytes. Less would
 * leave the network idle between turns; more would only move the queue to where it cannot be bounded.
 */
const SOCKET_QUEUE_BYTES = 1_048_576;

/**
 * Batch limits. Sealing several datagrams before sending is faster than alternating, because system calls evict the
 * cipher from the CPU cache. Larger batches delay the first datagram.
 */
export const DATAGRAMS_AT_ONCE = 8;
export const BYTES_AT_ONCE = 8_192;

/** Brings datagrams from the engine to the socket. */
export class DatagramSender {
  /** Datagrams and runs sent so far. */
  sentCount = 0;
  /** Taken from the engine, and not sent yet. */
  private readonly transmits: (Transmit | undefined)[] = Array.from({ length: DATAGRAMS_AT_ONCE }, () => undefined);

  constructor(
    private readonly engine: GwyhEngine,
    private readonly socket: Pick<DatagramSocket, 'send' | 'queuedBytes' | 'releasesSent' | 'offload'>,
  ) {}

  /** Sends all there is. False when the socket is full before that. */
  send(): boolean {
    while (!this.isSocketFull) if (!this.sendSome()) return true;
    return false;
  }

  private get isSocketFull(): boolean {
    return this.socket.queuedBytes > SOCKET_QUEUE_BYTES;
  }

  /** Sends one batch and returns whether more may follow. */
  private sendSome(): boolean {
    const { engine, socket, transmits } = this;
    // The engine may then reuse earlier buffers.
    const haveLeft = socket.queuedBytes === 0 && socket.releasesSent === true;
    let count = 0;
    let bytes = 0;
    const takesRuns = socket.offload?.isActive === true;
    let transmit = engine.nextTransmit(haveLeft, takesRuns);
    while (transmit !== undefined) {
      transmits[count++] = transmit;
      bytes += transmit.datagram.length;
      if (count === DATAGRAMS_AT_ONCE || bytes >= BYTES_AT_ONCE) break;
      transmit = engine.nextTransmit(false, takesRuns);
    }
    for (let i = 0; i < count; i++) {
      const { to, datagram, segmentBytes } = transmits[i]!;
      transmits[i] = undefined;
      socket.send(to, datagram, segmentBytes);
    }
    this.sentCount += count;
    return transmit !== undefined;
  }
}
