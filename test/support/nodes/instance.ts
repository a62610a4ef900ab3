import type { GwyhNode } from '../../../lib/runtime/index.js';
import type { VirtualNetwork } from '../../../lib/testing/index.js';

const SOCKET_BUFFER_DATAGRAMS = 200;

/** A simulated process with one node. It can stall, freeze or crash. `NodeCluster` creates it. */
export class Instance {
  node: GwyhNode;
  readonly endpoint: { address: string; port: number };
  /** The virtual network as the process sees it: no callback runs while the process does not. */
  readonly network;
  /** Its warnings and errors. */
  readonly warnings: string[] = [];
  readonly logger;
  readonly missed = [];
  /** When it crashed or began to close. */
  endedAt = Infinity;
  isClosing = false;
  isClosed = false;
  isStalled = false;
  private frozenUntil = 0;
  private readonly deferred = [];
  private onSocketError;

  constructor(
    private readonly virtual: VirtualNetwork,
    readonly host: string,
    port: number,
    onWarning: (line: string) => void,
  ) {
    this.endpoint = { address: host, port };
    const warn = line => {
      this.warnings.push(line);
      onWarning(line);
    };
    this.logger = { log() {}, warn, error: warn };
    this.network = {
      random: virtual.random,
      get isPaused() {
        return virtual.isPaused;
      },
      now: () => virtual.now(),
      wallClock: () => virtual.wallClock(),
      resolve: name => virtual.resolve(name),
      endOfTurn: callback => virtual.endOfTurn(() => this.run(callback)),
      schedule: (at, callback) => this.schedule(at, callback),
      bind: (local, receive) => this.bind(local, receive),
    };
  }

  get isRunning() {
    return this.endedAt === Infinity;
  }

  /** Stops the process until `resume()`. Its socket drops the datagrams that do not fit its buffer. */
  stall() {
    this.isStalled = true;
  }

  resume() {
    if (!this.isRunning) return;
    this.isStalled = false;
    for (const callback of this.deferred.splice(0)) callback();
  }

  /** Blocks the event loop for this long. No datagram is dropped. */
  freeze(ms: number) {
    this.frozenUntil = this.virtual.now() + ms;
  }

  crash() {
    this.endedAt = this.virtual.now();
    this.stall();
    this.virtual.unlisten(this.endpoint);
  }

  close() {
    this.endedAt = this.virtual.now();
    this.isClosing = true;
    void this.node.close().then(() => Object.assign(this, { isClosing: false, isClosed: true }));
  }

  /** As the socket does when an ICMP error arrives. */
  reportClosedPort(endpoint) {
    this.run(() => this.onSocketError('ECONNREFUSED', endpoint));
  }

  private run(callback) {
    if (this.isStalled) this.deferred.push(callback);
    else if (this.virtual.now() < this.frozenUntil) this.virtual.schedule(this.frozenUntil, () => this.run(callback));
    else callback();
  }

  private schedule(at: number, callback) {
    let isCancelled = false;
    const cancel = this.virtual.schedule(at, () => this.run(() => isCancelled || callback()));
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  private async bind(local, receive) {
    const socket = await this.virtual.bind(local, (from, datagram) => {
      if (this.deferred.length < SOCKET_BUFFER_DATAGRAMS) this.run(() => receive(from, datagram));
    });
    return Object.assign(socket, { onError: listener => void (this.onSocketError = listener) });
  }
}
