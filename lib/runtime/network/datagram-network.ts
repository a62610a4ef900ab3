import type { Endpoint, RandomFill } from '../../engine/index.js';

/** The system may allow less (`net.core.rmem_max`). A burst beyond the buffer is lost while the process is busy. */
export const SOCKET_BUFFER_BYTES = 4 * 1024 * 1024;

/** The error code with which a socket reports that it has turned offload off. */
export const OFFLOAD_REFUSED = 'EOFFLOAD';

/** Whether a socket uses segmentation offload. One that starts with it also forbids IP fragmentation. */
export interface OffloadState {
  /** Whether `send()` takes several datagrams in one call. */
  readonly isActive: boolean;
  /** Why not, if it was asked for. */
  readonly obstacle?: string;
}

/** A bound datagram socket. */
export interface DatagramSocket {
  /** The bound address, with the actual port if 0 was requested. */
  readonly address: Endpoint & {
    readonly family: 'IPv4' | 'IPv6';
    /** Set only in a cluster worker that found the configured port in use: that port. */
    readonly sharedPort?: number;
  };
  /**
   * Sends without waiting. The socket owns the bytes from here on, unless it releases them.
   * @param segmentBytes splits the bytes into datagrams of this size, and a shorter last one. Only with active `offload`.
   */
  send(to: Endpoint, bytes: Uint8Array, segmentBytes?: number): void;
  /** Default: not active. */
  readonly offload?: OffloadState;
  /** Bytes accepted by `send` that the network has not taken yet. */
  readonly queuedBytes: number;
  /** Whether the memory of sent datagrams may be reused while `queuedBytes` is 0. Default: false. */
  readonly releasesSent?: boolean;
  /** Size of the receive buffer, in bytes as the operating system counts them. Default: 425,984. */
  readonly receiveBufferBytes?: number;
  /** Datagrams the network refused (no route, too large). */
  readonly sendErrors: number;
  /** Access to datagrams that the listener has not got yet. Omitted by a socket that only the event loop can read. */
  readonly input?: {
    /** Whether the event loop has reported some, which will be read at the end of this turn. */
    readonly isReadDue: boolean;
    /** Asks the operating system whether there are any. */
    peek(): boolean;
    /** Passes them to the listener now, as many as in one turn. */
    read(): void;
  };
  /** Sets the listener for socket errors. */
  onError?(listener: SocketErrorListener): void;
  /**
   * Finds out whether the destination's port is closed, and if so reports `ECONNREFUSED` to the error listener. Omitted
   * by a socket whose every `send()` does that.
   */
  checkPort?(to: Endpoint): void;
  /** Resolves when the port is free. */
  close(): Promise<void>;
}

/**
 * Receives the system's error code, such as `EPERM`, and the destination if a send failed. `ECONNREFUSED` means that the
 * destination reported a closed port.
 */
export type SocketErrorListener = (code: string, to?: Endpoint) => void;

/** What a socket calls for each datagram; the receiver owns the bytes. */
export type DatagramListener = (from: Endpoint, datagram: Uint8Array) => void;

/**
 * Everything a node needs of the outside world: sockets, names, clocks, randomness. The operating system's is
 * `UdpNetwork`; tests run on the `VirtualNetwork` of `nestjs-gwyh/testing`.
 */
export interface DatagramNetwork {
  /**
   * Rejects with the socket's error, such as `EADDRINUSE`.
   * @param retryMs how long to retry a port that is in use, ms. A virtual network ignores it.
   * @param offload whether to use segmentation offload where it works. Default: false.
   */
  bind(local: Endpoint, onDatagram: DatagramListener, retryMs?: number, offload?: boolean): Promise<DatagramSocket>;
  /** All addresses of a host name; an address resolves to itself. Rejects when the name is unknown. */
  resolve(host: string, signal?: AbortSignal): Promise<string[]>;
  /** The SRV records of a name. Rejects when there are none. Needed only for `srv:` peers. */
  resolveSrv?(name: string, signal: AbortSignal): Promise<{ name: string; port: number; priority: number }[]>;
  /** Monotonic milliseconds. */
  now(): number;
  /** CPU time used so far, in milliseconds. Tells work from a wait for the CPU. Omitted in virtual time. */
  cpuTime?(): number;
  /** How long the event loop has waited for input so far, in milliseconds. Omitted in virtual time. */
  idleTime?(): number;
  /** Unix time in milliseconds. Used only for the clock skew limit and the initial incarnation. */
  wallClock(): number;
  /** Calls back once at monotonic time `at` or soon after. Returns a function that cancels. */
  schedule(at: number, callback: () => void): () => void;
  /** Calls back once the current turn's input has been handled. */
  endOfTurn(callback: () => void): void;
  /** Calls back after pending promise callbacks have run, before any further input. Omitted in virtual time. */
  afterReactions?(callback: () => void): void;
  /** @internal Whether a test has stopped the clock, so that nothing arrives or fires. Omitted in real time. */
  readonly isPaused?: boolean;
  /** Fills a buffer with random bytes. On a real network they must be cryptographically secure. */
  readonly random: RandomFill;
}
