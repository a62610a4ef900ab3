import { type Endpoint, formatEndpoint, type RandomFill, Timer, TimerHeap } from '../engine/index.js';
import type { DatagramListener, DatagramNetwork, DatagramSocket } from '../runtime/index.js';
import { setImmediate, setTimeout } from '../runtime/internal.js';
import { type Host, Hosts } from './host.js';
import type { PathModel } from './path-model.js';
import { SeededRandom } from './seeded-random.js';

/** Network conditions for datagrams from one endpoint to another. */
export interface Conditions {
  /** One-way delay in milliseconds. Default: 1. */
  readonly latencyMs?: number;
  /** Maximum extra delay in milliseconds, uniformly distributed. Can reorder datagrams. Default: 0. */
  readonly jitterMs?: number;
  /** Probability that a datagram is dropped, 0 to 1. Default: 0. */
  readonly loss?: number;
  /** Probability that a datagram is delivered twice, 0 to 1. Default: 0. */
  readonly duplication?: number;
  /** Probability that a datagram is delayed by `reorderingMs`, 0 to 1. Default: 0. */
  readonly reordering?: number;
  /** Extra delay of a reordered datagram in milliseconds. Default: 10. */
  readonly reorderingMs?: number;
}

/**
 * Options of a `VirtualNetwork`.
 *
 * @publicApi
 */
export interface VirtualNetworkOptions {
  /** Random seed. The same seed reproduces the same run. Default: 1. */
  readonly seed?: number;
  /** Conditions for all paths, or a function that returns them per path. Default: 1 ms latency, no loss. */
  readonly conditions?: Conditions | ((from: Endpoint, to: Endpoint) => Conditions);
  /** A custom path model. If set, `conditions` is ignored. */
  readonly paths?: PathModel;
  /** Virtual DNS records: the addresses of each host name. Default: none. */
  readonly names?: Record<string, readonly string[]>;
}

/** Start of the ephemeral port range (RFC 6335, section 6). */
const FIRST_FREE_PORT = 49_152;

/** Max virtual ms per real ms in `until()`: a closing application may be waiting for real I/O. */
const PACE_MS = 20;

/** Max size of a pooled copy of a datagram, bytes. A retained copy keeps its whole pool alive. */
const POOLED_BYTES = 1_024;

/** Wall clock at the beginning of every run: 2023-11-14T22:13:20Z. */
const EPOCH_MS = 1_700_000_000_000;

/** A deterministic in-memory network. Its clock stands still until `run()`, `until()` or `advance()` moves it. */
export class VirtualNetwork implements DatagramNetwork {
  /** Returns the conditions of a path. Assign a new function to change them during a test. */
  conditions: (from: Endpoint, to: Endpoint) => Conditions;
  /** Called for every datagram sent, including those that are then dropped. */
  onDatagram: ((from: Endpoint, to: Endpoint, datagram: Uint8Array) => void) | undefined;
  /** Virtual DNS records. They can be changed during a test. */
  readonly names: Map<string, readonly string[]>;
  /** Fills a buffer with bytes that depend only on the seed. */
  readonly random: RandomFill;
  /** Datagrams sent, delivered (including duplicates) and dropped (by loss, a partition or an unbound port). */
  readonly counts = { sent: 0, arrived: 0, lost: 0 };

  private readonly generator: SeededRandom;
  private readonly paths: PathModel | undefined;
  private readonly timers = new TimerHeap();
  /** Datagrams in flight, ordered by arrival time and then by send order. */
  private readonly datagrams = new TimerHeap();
  private readonly turnEnds: (() => void)[] = [];
  private readonly hosts = new Hosts();
  private readonly islands = new Map<string, number>();
  /** Calls of `runUntil()` and `until()` that have not ended. */
  private runs = 0;
  private time = 0;
  private nextHost = 1;
  private nextPort = FIRST_FREE_PORT;

  constructor(options: VirtualNetworkOptions = {}) {
    const { conditions = {} } = options;
    this.conditions = typeof conditions === 'function' ? conditions : () => conditions;
    this.paths = options.paths;
    this.names = new Map(Object.entries(options.names ?? {}));
    this.generator = new SeededRandom(options.seed ?? 1);
    this.random = this.generator.fork().fill;
  }

  // DatagramNetwork

  /** Virtual milliseconds since the network was created. */
  now(): number {
    return this.time;
  }

  /** Virtual Unix time in milliseconds, starting at 2023-11-14T22:13:20Z. */
  wallClock(): number {
    return EPOCH_MS + Math.floor(this.time);
  }

  /** Binds a socket. `0.0.0.0` and `::` create a host with a new address. Rejects with `EADDRINUSE` if taken. */
  bind(local: Endpoint, onDatagram: DatagramListener): Promise<DatagramSocket> {
    const address = local.address === '0.0.0.0' || local.address === '::' ? this.newAddress() : local.address;
    const endpoint = { address, port: local.port === 0 ? this.freePort(address) : local.port };
    if (!this.listen(endpoint, onDatagram)) {
      const error = Object.assign(new Error(`bind EADDRINUSE ${formatEndpoint(endpoint)}`), { code: 'EADDRINUSE' });
      return Promise.reject(error);
    }
    return Promise.resolve({
      address: { ...endpoint, family: address.includes(':') ? ('IPv6' as const) : ('IPv4' as const) },
      queuedBytes: 0,
      sendErrors: 0,
      send: (to: Endpoint, datagram: Uint8Array) => this.send(endpoint, to, datagram),
      close: () => {
        this.unlisten(endpoint);
        return Promise.resolve();
      },
    });
  }

  /** Looks up a host in `names`. An IP address resolves to itself; an unknown name rejects with `ENOTFOUND`. */
  resolve(host: string): Promise<string[]> {
    const addresses = this.names.get(host) ?? (/^[\d.]+$|:/.test(host) ? [host] : undefined);
    if (addresses !== undefined) return Promise.resolve([...addresses]);
    return Promise.reject(Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' }));
  }

  /** Runs `callback` at virtual time `at`, in milliseconds. Returns a function that cancels it. */
  schedule(at: number, callback: () => void): () => void {
    const timer = new Timer(callback);
    this.setTimer(timer, at);
    return () => this.timers.cancel(timer);
  }

  endOfTurn(callback: () => void): void {
    this.turnEnds.push(callback);
  }

  /** @internal */
  get isPaused(): boolean {
    return this.runs === 0;
  }

  // Test controls

  /** Allocates the next host address, starting at `10.0.0.1`. */
  newAddress(): string {
    const host = this.nextHost;
    this.nextHost++;
    return `10.${(host >> 16) & 255}.${(host >> 8) & 255}.${host & 255}`;
  }

  /** Sets or reschedules a reusable timer. Unlike `schedule()`, it does not allocate. */
  setTimer(timer: Timer, at: number): void {
    this.timers.set(timer, Math.max(at, this.time));
  }

  /** Cancels a timer from `setTimer()`, if it is set. */
  cancelTimer(timer: Timer): void {
    this.timers.cancel(timer);
  }

  /** Registers a listener for an endpoint. Returns false if the endpoint is in use. */
  listen(endpoint: Endpoint, onDatagram: DatagramListener): boolean {
    const host = this.hosts.of(endpoint);
    if (host.listener !== undefined) return false;
    host.listener = onDatagram;
    host.movedTo = undefined;
    return true;
  }

  /** Frees an endpoint. Datagrams to it are then dropped. */
  unlisten(endpoint: Endpoint): void {
    this.hosts.of(endpoint).listener = undefined;
  }

  /** Returns the number that identifies this endpoint in a {@link PathModel}. */
  numberOf(endpoint: Endpoint): number {
    return this.hosts.of(endpoint).number;
  }

  /** Changes a host's endpoint; datagrams to the old one are dropped. Throws if `from` is unbound or `to` is in use. */
  move(from: Endpoint, to: Endpoint): void {
    const host = this.hosts.of(from);
    if (host.listener === undefined) {
      throw new Error(
        `Cannot move ${formatEndpoint(from)}: no socket is bound there. Pass the address of a running node.`,
      );
    }
    if (!this.listen(to, host.listener)) {
      throw new Error(
        `Cannot move to ${formatEndpoint(to)}: the endpoint is in use. Get a free address from newAddress().`,
      );
    }
    host.listener = undefined;
    host.movedTo = this.hosts.of(to);
  }

  /** Sends a datagram from any endpoint, subject to conditions, partitions and blocks. */
  send(sender: Endpoint, to: Endpoint, datagram: Uint8Array): void {
    let from = this.hosts.of(sender);
    from = from.movedTo ?? from;
    const receiver = this.hosts.of(to);
    this.counts.sent++;
    this.onDatagram?.(from.endpoint, to, datagram);
    if (from.blocked?.has(receiver) === true || !this.isConnected(from.endpoint, to)) this.counts.lost++;
    else if (this.paths === undefined) this.sendUnderConditions(from, receiver, datagram);
    else {
      const at = this.paths.arrival(from.number, receiver.number, datagram.length, this.time);
      if (at === Infinity) this.counts.lost++;
      else this.arriveAt(Math.max(at, this.time), from, receiver, datagram, false);
    }
  }

  /**
   * Splits the network into groups of IP addresses, replacing any earlier split. Unlisted hosts form one more group.
   */
  partition(...islands: readonly (readonly string[])[]): void {
    this.islands.clear();
    islands.forEach((hosts, island) => hosts.forEach(host => this.islands.set(host, island + 1)));
  }

  /** Drops all datagrams from `from` to `to`. The reverse direction is unaffected. */
  block(from: Endpoint, to: Endpoint): void {
    const sender = this.hosts.of(from);
    sender.blocked ??= new Set();
    sender.blocked.add(this.hosts.of(to));
  }

  /** Reverses `block()`. */
  unblock(from: Endpoint, to: Endpoint): void {
    this.hosts.of(from).blocked?.delete(this.hosts.of(to));
  }

  /** Whether `block()` is in effect for this direction. */
  isBlocked(from: Endpoint, to: Endpoint): boolean {
    return this.hosts.of(from).blocked?.has(this.hosts.of(to)) === true;
  }

  /** Removes all partitions and blocks. */
  heal(): void {
    this.islands.clear();
    for (const host of this.hosts.all()) host.blocked = undefined;
  }

  /** Whether both endpoints are on the same side of the partition, if any. Ignores `block()`. */
  isConnected(from: Endpoint, to: Endpoint): boolean {
    const { islands } = this;
    return islands.size === 0 || (islands.get(from.address) ?? 0) === (islands.get(to.address) ?? 0);
  }

  /** Advances the clock by `ms` synchronously. Promise callbacks do not run: use `run()` for nodes and applications. */
  advance(ms: number): void {
    this.advanceUntil(() => false, ms);
  }

  /** Like `advance()`, but stops when `condition` holds or after `timeoutMs`. Returns whether it holds. */
  advanceUntil(condition: () => boolean, timeoutMs: number): boolean {
    const until = this.time + timeoutMs;
    while (!condition()) {
      if (this.deadline() > until) {
        this.time = until;
        return condition();
      }
      this.step();
    }
    return true;
  }

  /** Advances the clock by `ms`, running pending promise callbacks after each event. */
  async run(ms: number): Promise<void> {
    await this.runUntil(() => false, ms);
  }

  /** Like `run()`, but stops when `condition` holds or after `timeoutMs`. Resolves to whether it holds. */
  async runUntil(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    const until = this.time + timeoutMs;
    this.runs++;
    try {
      await settle();
      while (!condition()) {
        if (this.deadline() > until) {
          this.time = until;
          return condition();
        }
        this.step();
        await settle();
      }
      return true;
    } finally {
      this.runs--;
    }
  }

  /**
   * Advances the clock until `promise` settles, and returns its result. Use it for `app.close()`, `node.close()` and
   * `node.ready()`, which need time to pass.
   * @param timeoutMs Rejects after this many virtual milliseconds. Default: 60,000.
   */
  async until<T>(promise: Promise<T>, timeoutMs = 60_000): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    const end = this.time + timeoutMs;
    while (!(await this.runUntil(() => isSettled, Math.min(PACE_MS, end - this.time)))) {
      if (this.time >= end) {
        throw new Error(
          `The promise has not settled within ${timeoutMs} ms of virtual time. ` +
            'Check that the nodes can reach each other, or pass a longer timeout to until().',
        );
      }
      this.runs++;
      await new Promise(resolve => void setTimeout(resolve, 1));
      this.runs--;
    }
    return promise;
  }

  private freePort(address: string): number {
    do this.nextPort = this.nextPort === 65_535 ? FIRST_FREE_PORT : this.nextPort + 1;
    while (this.hosts.of({ address, port: this.nextPort }).listener !== undefined);
    return this.nextPort;
  }

  /** Time of the next event. */
  private deadline(): number {
    if (this.turnEnds.length > 0) return this.time;
    return Math.min(this.datagrams.deadline(), this.timers.deadline());
  }

  /** The next instant: timers, then datagrams. A turn ends when nothing more happens at its instant. */
  private step(): void {
    const { datagrams, timers } = this;
    const at = Math.max(this.time, Math.min(datagrams.deadline(), timers.deadline()));
    if (at > this.time && this.turnEnds.length > 0) return this.endTurn();
    this.time = at;
    if (timers.deadline() <= at) timers.fireDue(at);
    while (datagrams.deadline() <= at) datagrams.fireDue(at);
  }

  private endTurn(): void {
    for (const callback of this.turnEnds.splice(0)) callback();
  }

  private sendUnderConditions(from: Host, to: Host, datagram: Uint8Array): void {
    const conditions = this.conditions(from.endpoint, to.endpoint);
    if (this.generator.unit() < (conditions.loss ?? 0)) {
      this.counts.lost++;
      return;
    }
    this.deliver(from, to, datagram, conditions);
    if (this.generator.unit() < (conditions.duplication ?? 0)) this.deliver(from, to, datagram, conditions);
  }

  private deliver(from: Host, to: Host, datagram: Uint8Array, conditions: Conditions): void {
    let delay = (conditions.latencyMs ?? 1) + (conditions.jitterMs ?? 0) * this.generator.unit();
    if (this.generator.unit() < (conditions.reordering ?? 0)) delay += conditions.reorderingMs ?? 10;
    this.arriveAt(this.time + delay, from, to, datagram, true);
  }

  /** @param isReceived whether the receiver's processing delay has already been applied. */
  private arriveAt(at: number, from: Host, to: Host, datagram: Uint8Array, isReceived: boolean): void {
    this.datagrams.set(new Timer(() => this.arrive(from, to, datagram, isReceived)), at);
  }

  private arrive(from: Host, to: Host, datagram: Uint8Array, isReceived: boolean): void {
    if (to.listener === undefined) {
      this.counts.lost++;
      return;
    }
    const at = isReceived ? this.time : this.paths!.received(to.number, datagram.length, this.time);
    if (at === Infinity) {
      this.counts.lost++;
      return;
    }
    if (at > this.time) return this.arriveAt(at, from, to, datagram, true);
    this.counts.arrived++;
    // Receivers decrypt in place, and a duplicate needs the ciphertext. The pool of `Buffer` makes the copy cheap.
    const { buffer, byteOffset, length } =
      datagram.length > POOLED_BYTES ? new Uint8Array(datagram) : Buffer.from(datagram);
    to.listener(from.endpoint, new Uint8Array(buffer, byteOffset, length));
  }
}

/** Waits for a macrotask, which runs only after all pending promise callbacks. */
function settle(): Promise<void> {
  return new Promise(resolve => void setImmediate(resolve));
}
