import { type Endpoint, formatEndpoint, randomUnit } from '../../engine/index.js';
import type { Log } from '../../shared/index.js';
import type { DatagramListener, DatagramNetwork, DatagramSocket, SocketErrorListener } from './datagram-network.js';

/** How often the preferred port is retried, ms, with 50 % jitter. Trades wasted binds against time to find a seed. */
const RETURN_MS = 2_000;

/** The first retry comes sooner: in a reload, the port's owner may have been leaving, and have answered no Hello. */
const FIRST_RETURN_MS = 500;

/**
 * How long the preferred port must be free before a node with peers takes it, ms. Lets its owner restart, although new
 * nodes find no seed there in the meantime.
 */
export const VACANT_MS = 10_000;

/** How long the old port stays open, ms. Peers send there until they learn the new one. */
export const FORWARDING_MS = 5_000;

/**
 * A socket on another port because the preferred one was in use. New nodes look for the cluster on the preferred port,
 * so the socket moves there once it is free; its peers follow (docs/internals/protocol/links.md).
 */
export class FallbackSocket implements DatagramSocket {
  private cancelNext: () => void = () => undefined;
  /** Since when every attempt has found the preferred port free. */
  private freeSince = Infinity;
  /** The current or last attempt to move. */
  private moving: Promise<void> = Promise.resolve();
  private isClosed = false;
  /** The engine relies on what the first socket does about fragments. */
  private readonly beganOffloaded: boolean | undefined;
  /** Send errors of the previous socket. */
  private earlierErrors = 0;
  private errorListener: SocketErrorListener = () => undefined;
  private closeFormer = (): Promise<void> => Promise.resolve();

  /**
   * @param home the preferred port, at the socket's address.
   * @param moveDelayMs how long `home` must have been free; Infinity while the socket must not move.
   * @param isShared whether `home` is the port that cluster workers share.
   */
  constructor(
    private readonly network: DatagramNetwork,
    private readonly logger: Log,
    private readonly home: Endpoint,
    private socket: DatagramSocket,
    private readonly onDatagram: DatagramListener,
    private readonly moveDelayMs: () => number,
    private readonly isShared: boolean = false,
  ) {
    this.beganOffloaded = socket.offload?.isActive;
    this.tryLater(FIRST_RETURN_MS);
  }

  get address(): DatagramSocket['address'] {
    const { address } = this.socket;
    return this.isShared ? { ...address, sharedPort: this.home.port } : address;
  }

  get queuedBytes(): number {
    return this.socket.queuedBytes;
  }

  get releasesSent(): boolean | undefined {
    return this.socket.releasesSent;
  }

  get receiveBufferBytes(): number | undefined {
    return this.socket.receiveBufferBytes;
  }

  get sendErrors(): number {
    return this.earlierErrors + this.socket.sendErrors;
  }

  get offload(): DatagramSocket['offload'] {
    return this.socket.offload;
  }

  get input(): DatagramSocket['input'] {
    return this.socket.input;
  }

  get checkPort(): DatagramSocket['checkPort'] {
    return this.socket.checkPort?.bind(this.socket);
  }

  send(to: Endpoint, bytes: Uint8Array, segmentBytes?: number): void {
    this.socket.send(to, bytes, segmentBytes);
  }

  onError(listener: SocketErrorListener): void {
    this.errorListener = listener;
    this.socket.onError?.(listener);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.cancelNext();
    await this.moving;
    await Promise.all([this.closeFormer(), this.socket.close()]);
  }

  private tryLater(pauseMs = RETURN_MS): void {
    const { network } = this;
    const delay = pauseMs * (0.5 + randomUnit(network.random));
    this.cancelNext = network.schedule(network.now() + delay, () => {
      if (this.moveDelayMs() === Infinity) this.tryLater();
      else this.moving = this.tryNow();
    });
  }

  private async tryNow(): Promise<void> {
    const { network } = this;
    // A node that answered while it only tries the port would be taken for the seed there.
    let hasMoved = false;
    const onDatagram: DatagramListener = (...args) => {
      if (hasMoved) this.onDatagram(...args);
    };
    const next = await network.bind(this.home, onDatagram, 0, this.beganOffloaded).catch(() => undefined);
    this.freeSince = next === undefined ? Infinity : Math.min(this.freeSince, network.now());
    const isVacant = network.now() - this.freeSince >= this.moveDelayMs();
    // The engine reuses the memory of its datagrams once the current socket has none queued.
    if (next !== undefined && isVacant && !this.isClosed && this.queuedBytes === 0) {
      hasMoved = true;
      return this.moveTo(next);
    }
    await next?.close();
    if (!this.isClosed) this.tryLater();
  }

  private moveTo(next: DatagramSocket): void {
    const { network, socket } = this;
    this.earlierErrors = socket.sendErrors;
    this.socket = next;
    next.onError?.(this.errorListener);
    this.logger.log(
      `Node ${formatEndpoint(socket.address)} moved to ${formatEndpoint(next.address)}, which became free.`,
    );
    this.cancelNext = network.schedule(network.now() + FORWARDING_MS, () => void this.closeFormer());
    this.closeFormer = () => {
      this.closeFormer = () => Promise.resolve();
      return socket.close();
    };
  }
}
