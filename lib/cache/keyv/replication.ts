import type { GwyhNode } from '../../runtime/index.js';
import { type CacheInternals, cacheInternalsOf } from '../../runtime/internal.js';
import type { Log } from '../../shared/index.js';
import type { MemberId } from '../base/invalidation.js';
import { awaitFirstCopy } from './first-copy.js';
import { pause, RETRY_MS, SILENCE_MS } from './peer.js';
import { REQUEST_TIMEOUT_MS, ReplicaSet, type Rows } from './replica-set.js';
import { MAX_MEMORY_MS } from './row-table.js';
import { compareVersions } from './row.js';
import { type Exchange, Sync, type SyncScope } from './sync.js';

const TICK_MS = 250;

/** After a pause this long, ms, writers may have stopped waiting for this replica. */
const PAUSE_MS = SILENCE_MS - TICK_MS;

/** Covers the time from a writer's death until it is reported down, ms. */
const LAST_WRITES_MS = 60_000;

const PARALLEL_FETCHES = 32;

/** Keeps this replica's rows equal to the others', and says when a call must wait for that. */
export class Replication {
  readonly replicas: ReplicaSet;
  private readonly sync: Sync;
  private readonly internals: CacheInternals;
  /** Pending while this replica may lack changes that it can get. */
  private catchingUp: Promise<unknown> | undefined;
  private hasBegun = false;
  /** The ids of the state whose version has come without its value. */
  private readonly lacking = new Set<string>();
  private isRepairing = false;
  private tickedAt = Infinity;
  private cancelTick: (() => void) | undefined;

  constructor(
    private readonly node: GwyhNode,
    private readonly rows: Rows,
    private readonly logger: Log,
  ) {
    this.internals = cacheInternalsOf(node);
    this.replicas = new ReplicaSet(node, rows, id => (this.sync.meetings.get(id) ?? this.sync.catchUp(id, {})).done);
    this.sync = new Sync(node, rows, this.replicas);
    node.on('up', ({ id }) => {
      this.begin();
      this.sync.meet(id);
    });
    node.on('down', ({ id }) => {
      if (this.replicas.peers.has(id)) this.replicas.lostAt = node.clock.now();
      this.forget(id);
    });
    this.internals.onLeave(id => this.forget(id));
    // A script that warms the cache may close right after its last load.
    this.internals.onEnd(() => this.replicas.peers.forEach(peer => peer.sendQueued(Infinity)));
    node.on('unready', () => node.isClosed && this.cancelTick?.());
    this.internals.whenStoreCopied = () => this.whenCurrent();
    if (node.isRunning) this.begin();
  }

  /** Whether a replica may be running that does not get this one's changes. */
  get isApart(): boolean {
    if (this.replicas.hasSilent || this.node.clock.now() - this.replicas.lostAt < MAX_MEMORY_MS) return true;
    return this.internals.joinState.isAlone && this.internals.connectivity?.mayHaveInstances() === true;
  }

  /** Await before each call. Starts the node if necessary. Mostly undefined. */
  whenCurrent(): Promise<unknown> | undefined {
    // A unit test expects no socket.
    if (!this.hasBegun && !this.internals.isOnlyCompiled?.()) this.begin();
    this.checkForPause();
    return this.catchingUp && this.internals.unlessPaused(this.catchingUp);
  }

  /** Fetches the value of a row soon, unless it is on its way. Its holder may be the only one. */
  expectValue(id: string): void {
    this.lacking.add(id);
    if (!this.isRepairing) void this.repair();
  }

  /** Call when the process has stood still. */
  catchUpAfter(pauseMs: number): void {
    const scope: SyncScope = { maxAgeMs: pauseMs + REQUEST_TIMEOUT_MS };
    const asked = [...this.replicas.peers.keys()].map(id => [id, this.sync.catchUp(id, scope)] as const);
    const answers = asked.filter(([id]) => this.replicas.isResponsive(id)).map(each => this.follow(...each));
    // Their greetings name the replicas that have started meanwhile.
    const meetings = (): Promise<void>[] => [...this.sync.meetings].map(([id, exchange]) => this.follow(id, exchange));
    this.hold(Promise.all(answers).then(() => Promise.all(meetings())));
  }

  private begin(): void {
    if (this.hasBegun || this.node.isClosed) return;
    this.hasBegun = true;
    for (const { id } of this.node.members()) this.sync.meet(id);
    this.hold(awaitFirstCopy(this.node, this.sync, this.replicas, this.logger).then(() => this.tick()));
  }

  private async follow(member: MemberId, exchange: Exchange): Promise<void> {
    const deadline = this.node.clock.now() + REQUEST_TIMEOUT_MS;
    if (!(await this.sync.follow(exchange, deadline))) this.replicas.noteSilence(member);
  }

  /** A writer that has gone may have reached only some replicas. */
  private forget(member: MemberId): void {
    this.sync.catchUps.delete(member);
    if (!this.replicas.peers.delete(member)) return;
    for (const id of this.replicas.peers.keys()) this.sync.ask(id, { writer: member, maxAgeMs: LAST_WRITES_MS });
  }

  private tick(): void {
    if (!this.node.isRunning) return;
    this.checkForPause();
    this.tickedAt = this.node.clock.now();
    this.cancelTick = this.node.clock.schedule(this.tickedAt + TICK_MS, () => this.tick());
  }

  private checkForPause(): void {
    if (this.replicas.peers.size === 0) return;
    const pauseMs = this.node.clock.now() - this.tickedAt;
    if (pauseMs < PAUSE_MS || !this.node.isRunning) return;
    this.tickedAt += pauseMs;
    this.catchUpAfter(pauseMs);
  }

  private hold(until: Promise<unknown>): void {
    const held = Promise.all([this.catchingUp, until]).then(() => {
      if (this.catchingUp === held) this.catchingUp = undefined;
    });
    this.catchingUp = held;
  }

  private async repair(): Promise<void> {
    this.isRepairing = true;
    while (this.lacking.size > 0 && this.node.isRunning) {
      await pause(this.node, RETRY_MS);
      const ids = [...this.lacking].values();
      const work = async (): Promise<void> => {
        for (const id of ids) await this.repairValue(id);
      };
      await Promise.all(Array.from({ length: PARALLEL_FETCHES }, work));
    }
    this.isRepairing = false;
  }

  private async repairValue(id: string): Promise<void> {
    const { table } = this.rows;
    const row = table.peek(id)!;
    if (table.lacksValue(id)) await this.replicas.fetch(row);
    if (table.lacksValue(id)) {
      // Other replicas that lack the value answer with the same version.
      if (compareVersions(table.peek(id)!, row) !== 0 || this.replicas.hasSilent) return;
      const fallback = this.replicas.fallbackFor(row);
      table.forget(row);
      if (fallback !== undefined) table.merge(fallback);
    }
    this.lacking.delete(id);
  }
}
