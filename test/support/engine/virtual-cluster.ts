import {
  type BroadcastEvent,
  type BroadcastMeta,
  type BroadcastResult,
  type Endpoint,
  ENGINE_DEFAULTS,
  type EngineEvent,
  type EngineOptions,
  GwyhEngine,
  Keyring,
  type MemberRecord,
  randomNodeId,
  Timer,
} from '../../../lib/engine/index.js';
import { EnginePump } from '../../../lib/runtime/messaging/pump/engine-pump.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { checkEngine } from './invariants.js';
import { SocketBacklog } from './socket-backlog.js';
import { VirtualNetwork, type VirtualNetworkOptions } from '../../../lib/testing/virtual-network.js';

/** A broadcast as a node received it. */
export interface Arrival extends BroadcastMeta {
  readonly payload: Uint8Array;
  readonly at: number;
}

export interface VirtualClusterOptions extends VirtualNetworkOptions {
  /** Engine options for all nodes. */
  readonly engine?: Partial<EngineOptions>;
  /** Receives engine events instead of `arrivals` and `events`, which would fill the memory in a long run. */
  readonly onEvent?: (node: VirtualNode, event: EngineEvent) => void;
  /** Inputs between invariant checks; 0 disables them. Default: 1. */
  readonly checkEvery?: number;
}

/** Per-node engine options and addresses. */
export interface VirtualNodeOptions extends Partial<EngineOptions> {
  /** Default: the first node. */
  readonly seeds?: readonly Endpoint[];
  /** Default: a new address. */
  readonly endpoint?: Endpoint;
}

/** Starts so many engines and advances time until they form one cluster. */
export function startCluster(
  size: number,
  options: VirtualClusterOptions = {},
  nodeOptions: (index: number) => VirtualNodeOptions = () => ({}),
): VirtualCluster {
  const cluster = new VirtualCluster(options);
  for (let i = 0; i < size; i++) cluster.add(nodeOptions(i));
  cluster.join();
  return cluster;
}

/** Runs bare engines on one virtual network, to simulate whole clusters. */
export class VirtualCluster {
  readonly network: VirtualNetwork;
  readonly nodes: VirtualNode[] = [];
  private readonly random: SeededRandom;
  private readonly keyring = Keyring.derive('virtual', [new Uint8Array(32).fill(7)]);

  constructor(private readonly options: VirtualClusterOptions = {}) {
    this.network = new VirtualNetwork(options);
    this.random = new SeededRandom((options.seed ?? 1) + 0x5eed);
  }

  /** Starts a node. The first node is the default seed of the others. */
  add(options: VirtualNodeOptions = {}): VirtualNode {
    const node = this.start(options);
    this.nodes.push(node);
    return node;
  }

  /** Replaces a stopped node with a new engine and id at the same endpoint, by default with the same zone and seeds. */
  restart(ended: VirtualNode, options: Omit<VirtualNodeOptions, 'endpoint'> = {}): VirtualNode {
    const position = this.nodes.indexOf(ended);
    if (position < 0 || ended.isRunning)
      throw new Error('Only a node of this cluster that has ended can be restarted. Call kill() or leave() first.');
    const { endpoint, seeds } = ended;
    const node = this.start({ zone: ended.options.zone, seeds, ...options, endpoint });
    this.nodes[position] = node;
    return node;
  }

  /** Adds every node to every member table, without creating links. */
  introduceAll(): void {
    // Sorted like the member tables, so that each insertion is an append.
    const records = this.nodes.map(node => node.record).sort((a, b) => (a.id < b.id ? -1 : 1));
    for (const node of this.nodes) {
      node.introduce(records.filter(record => record.id !== node.id));
      // Drain at once: the member events of a whole cluster would fill the memory.
      node.drain();
    }
  }

  advance(ms: number): void {
    this.network.advance(ms);
  }

  /** Advances time until every node is ready and knows all others. Throws on timeout. */
  join(timeoutMs = 60_000): void {
    if (this.network.advanceUntil(() => this.isJoined, timeoutMs)) return;
    throw new Error(`The cluster did not form within ${timeoutMs} ms.`);
  }

  get isJoined(): boolean {
    return this.nodes.every(node => node.engine.isReady && node.engine.members.length === this.nodes.length - 1);
  }

  private start({ seeds, endpoint, ...engine }: VirtualNodeOptions): VirtualNode {
    const random = this.random.fork();
    const node = new VirtualNode(
      this.network,
      {
        id: randomNodeId(random.fill, engine.isObserver),
        zone: 'default',
        keyring: this.keyring,
        bound: () => undefined,
        advertised: undefined,
        ...ENGINE_DEFAULTS,
        random: random.fill,
        wallClock: () => this.network.wallClock(),
        ...this.options.engine,
        ...engine,
      },
      endpoint ?? { address: this.network.newAddress(), port: 6969 },
      this.options.checkEvery ?? 1,
      this.options.onEvent,
    );
    const first = this.nodes[0];
    node.seed(seeds ?? (first === undefined ? [] : [first.endpoint]));
    return node;
  }
}

/** An engine attached to the virtual network. */
export class VirtualNode {
  readonly engine: GwyhEngine;
  /** Broadcasts received, in order. */
  readonly arrivals: Arrival[] = [];
  /** All other engine events. */
  readonly events: Exclude<EngineEvent, BroadcastEvent>[] = [];
  isRunning = true;
  seeds: readonly Endpoint[] = [];
  /** Datagrams queued while the node is paused. */
  private backlog: SocketBacklog | undefined;
  /** How long each received broadcast blocks the simulated process, ms. */
  handlingMs = 0;
  private busyUntil = 0;
  /** Work deferred until the node resumes. */
  private isTimerDue = false;
  private isTurnEndDue = false;
  /** The initial incarnation. */
  private readonly incarnation: number;
  /** Reused, because the pump has one timer and moves it after each input. */
  private readonly timer = new Timer(() => this.onTimer());
  private wake: () => void = () => undefined;
  private readonly turnEnds: (() => void)[] = [];
  private readonly onTurnEnd = () => {
    if (this.backlog !== undefined) this.isTurnEndDue = true;
    else for (let due = this.turnEnds.length; due > 0; due--) this.turnEnds.shift()!();
  };
  private readonly cancelTimer = () => this.network.cancelTimer(this.timer);
  private readonly pump: EnginePump;
  /** Inputs since its invariants were asserted. */
  private unchecked = 0;

  constructor(
    private readonly network: VirtualNetwork,
    readonly options: EngineOptions,
    public endpoint: Endpoint,
    private readonly checkEvery: number,
    onEvent: VirtualClusterOptions['onEvent'],
  ) {
    this.incarnation = options.wallClock();
    this.engine = new GwyhEngine(options, network.now());
    const socket = {
      queuedBytes: 0,
      send: (to: Endpoint, datagram: Uint8Array) => network.send(this.endpoint, to, datagram),
    };
    const clock = {
      now: () => this.now,
      endOfTurn: (callback: () => void) => {
        this.turnEnds.push(callback);
        network.endOfTurn(this.onTurnEnd);
      },
      schedule: (at: number, callback: () => void) => {
        this.wake = callback;
        network.setTimer(this.timer, at);
        return this.cancelTimer;
      },
    };
    this.pump = new EnginePump(this.engine, clock, socket, event => {
      if (onEvent === undefined) this.keep(event);
      else onEvent(this, event);
      if (event.type === 'broadcast' && this.handlingMs > 0) this.beBusy(this.handlingMs);
    });
    const isFree = network.listen(endpoint, (from, datagram) => this.receive(from, datagram));
    if (!isFree) throw new Error('The endpoint is already in use by another node.');
  }

  get id(): string {
    return this.options.id;
  }

  /** The node's initial member record. */
  get record(): MemberRecord {
    const { id, incarnation, endpoint } = this;
    return { id, incarnation, state: 'up', endpoint, zone: this.options.zone };
  }

  /** The node's time, which is ahead of the network's while a handler blocks it. */
  get now(): number {
    return Math.max(this.network.now(), this.busyUntil);
  }

  get isPaused(): boolean {
    return this.backlog !== undefined;
  }

  seed(endpoints: readonly Endpoint[]): void {
    this.seeds = endpoints;
    this.engine.setSeeds(this.network.now(), endpoints);
    this.afterInput();
  }

  introduce(records: readonly MemberRecord[]): void {
    this.engine.introduce(this.network.now(), records);
    this.afterInput();
  }

  broadcast(payload: Uint8Array, zones?: readonly string[]): BroadcastResult {
    const result = this.engine.broadcast(this.now, payload, zones);
    this.afterInput();
    return result;
  }

  /** Passes a datagram directly to the engine. */
  inject(from: Endpoint, datagram: Uint8Array): void {
    this.pump.receive(from, datagram);
    this.check();
  }

  /** Call after using the engine directly, to check it and schedule a drain. */
  afterInput(): void {
    this.check();
    this.pump.drainAfterCommand();
  }

  /** Drains the engine's output immediately. */
  drain(): void {
    this.pump.drain();
  }

  /** Simulates SIGSTOP or a blocked event loop. Incoming datagrams queue until the socket buffer is full. */
  pause(): void {
    this.backlog ??= new SocketBacklog();
  }

  /** Ends a pause. A stopped process reads `datagrams` first; one blocked by a callback runs `timers` first. */
  resume(first: 'datagrams' | 'timers' = 'datagrams'): void {
    const { backlog } = this;
    if (backlog === undefined || !this.isRunning) return;
    this.backlog = undefined;
    if (this.isTurnEndDue) this.onTurnEnd();
    this.isTurnEndDue = false;
    if (first === 'timers') this.catchUp();
    for (const { from, datagram } of backlog.empty()) this.inject(from, datagram);
    this.catchUp();
  }

  /** Changes the node's address without notifying its engine. */
  move(to: Endpoint): void {
    this.network.move(this.endpoint, to);
    this.endpoint = to;
  }

  /** Simulates a crash. */
  kill(): void {
    this.isRunning = false;
    this.backlog = undefined;
    this.pump.stop();
    this.network.unlisten(this.endpoint);
  }

  /** Leaves gracefully. */
  leave(): void {
    this.engine.leave(this.network.now());
    this.pump.drain();
    this.kill();
  }

  private keep(event: EngineEvent): void {
    if (event.type === 'broadcast') {
      const { origin, sequence, hops, receivedFrom, payload } = event;
      this.arrivals.push({ origin, sequence, hops, receivedFrom, payload, at: this.network.now() });
    } else this.events.push(event);
  }

  private receive(from: Endpoint, datagram: Uint8Array): void {
    if (this.backlog === undefined) this.inject(from, datagram);
    else if (!this.backlog.push(from, datagram)) this.network.counts.lost++;
  }

  /** Simulates a handler that blocks for `ms`. */
  private beBusy(ms: number): void {
    this.busyUntil = this.now + ms;
    if (this.isPaused) return;
    this.pause();
    const goOn = () => {
      if (this.network.now() < this.busyUntil) this.network.schedule(this.busyUntil, goOn);
      else this.resume('timers');
    };
    this.network.schedule(this.busyUntil, goOn);
  }

  private onTimer(): void {
    if (this.backlog !== undefined) {
      this.isTimerDue = true;
      return;
    }
    this.wake();
    this.check();
  }

  /** Fires the timer that was due while it was paused. */
  private catchUp(): void {
    if (!this.isTimerDue) return;
    this.isTimerDue = false;
    this.onTimer();
  }

  private check(): void {
    if (this.checkEvery === 0 || ++this.unchecked < this.checkEvery) return;
    this.unchecked = 0;
    checkEngine(this.engine);
  }
}
