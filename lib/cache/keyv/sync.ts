import type { GwyhNode, IncomingRequest } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';
import { decodePacket, encodePacket } from '../base/packet.js';
import { PageWriter } from './pages.js';
import { endsWithin, pause, Peer, RETRY_MS, SILENCE_MS } from './peer.js';
import { REQUEST_TIMEOUT_MS, type ReplicaSet, type Rows, type StreamEnd } from './replica-set.js';
import type { Row } from './row.js';

/** The event loop gets a turn after this many rows or bytes of a listing. Cold code takes ten times as long for them. */
const ROWS_PER_TURN = 250;
const BYTES_PER_TURN = 262_144;

/** Open exchanges with one replica. Each long turn starts another, and too many would keep the turns long. */
const MAX_CATCH_UPS = 4;

/** What a replica asks for, beyond what the other knows it to lack. */
export interface SyncScope {
  /** The rows that are this recent, ms. */
  readonly maxAgeMs?: number;
  /** Limits those to one writer's. */
  readonly writer?: MemberId;
  /** Otherwise only versions are listed, and the caller fetches the values that it lacks. */
  readonly withValues?: boolean;
}

interface Question extends SyncScope {
  readonly hasCopy: boolean;
  /** On its sender's clock. Without it, a first page that a pause has held up would seem new. */
  readonly sentAt: number;
}

/** The first reply. Pages follow. */
interface Greeting extends Pick<Question, 'hasCopy' | 'sentAt'> {
  readonly time: number;
  readonly floor: number;
  /** The time since a replica was last reported down. */
  readonly sinceLossMs: number;
  readonly peers: readonly MemberId[];
}

/** One exchange with a member, including its repetitions. */
export interface Exchange {
  /** Resolves with whether all rows have come. Never rejects. */
  done: Promise<boolean>;
  replies: number;
  /** One that is `outdated` is repeated, like one that has failed. */
  state: 'current' | 'outdated' | 'ended';
}

/** Sends a replica the rows that it may lack. See "Repair" in docs/internals/protocol/store.md. */
export class Sync {
  /** Whether this replica has got its first copy, or has given that up. */
  hasCopy = false;
  /** The first exchanges with members that may be replicas. */
  readonly meetings = new Map<MemberId, Exchange>();
  readonly catchUps = new Map<MemberId, Exchange[]>();

  constructor(
    private readonly node: GwyhNode,
    private readonly rows: Rows,
    private readonly replicas: ReplicaSet,
  ) {
    replicas.serve('sync', request => this.serve(request));
  }

  /** Finds out whether a member is a replica. */
  meet(member: MemberId): void {
    if (member === this.node.id || this.meetings.has(member)) return;
    const exchange = this.meetings.getOrInsert(member, this.ask(member, {}));
    void exchange.done.then(() => this.meetings.delete(member));
  }

  /** Asks for what this replica has missed. Beyond the limit, has the last open exchange repeated instead. */
  catchUp(member: MemberId, scope: SyncScope): Exchange {
    const open = this.catchUps.get(member)?.filter(({ state }) => state !== 'ended') ?? [];
    if (open.length < MAX_CATCH_UPS) open.push(this.ask(member, scope));
    else open.at(-1)!.state = 'outdated';
    this.catchUps.set(member, open);
    return open.at(-1)!;
  }

  /** Repeats the request until it has succeeded, or the member has gone. */
  ask(member: MemberId, scope: SyncScope): Exchange {
    const exchange: Exchange = { done: Promise.resolve(false), replies: 0, state: 'current' };
    const repeat = async (): Promise<boolean> => {
      let result = await this.askOnce(member, scope, exchange);
      while ((result === 'failed' || exchange.state === 'outdated') && !this.node.isClosed) {
        await pause(this.node, RETRY_MS);
        if (!this.replicas.isAlive(member)) break;
        exchange.state = 'current';
        // The member may take the rows of the failed attempt for delivered.
        result = await this.askOnce(member, { maxAgeMs: Infinity, withValues: scope.withValues ?? false }, exchange);
      }
      exchange.state = 'ended';
      return result === 'complete';
    };
    exchange.done = repeat();
    return exchange;
  }

  /** Resolves with whether the exchange has ended before the member fell silent, and before the deadline. */
  async follow(exchange: Exchange, deadline: number): Promise<boolean> {
    for (let seen = -1; seen < exchange.replies && this.node.clock.now() < deadline;) {
      seen = exchange.replies;
      if (await endsWithin(this.node, SILENCE_MS, exchange.done)) return true;
    }
    return false;
  }

  private askOnce(member: MemberId, scope: SyncScope, exchange: Exchange): Promise<StreamEnd> {
    let isGreeted = false;
    const question: Question = { ...scope, hasCopy: this.hasCopy, sentAt: this.node.clock.now() };
    return this.replicas.stream(member, encodePacket(question), reply => {
      exchange.replies++;
      if (isGreeted) return this.replicas.receive(reply, member);
      isGreeted = true;
      const { hasCopy, sentAt, time, floor, sinceLossMs, peers } = decodePacket<Greeting>(reply).message;
      this.rows.table.clock.observe(time);
      this.rows.table.floor = Math.max(this.rows.table.floor, floor);
      this.replicas.lostAt = Math.max(this.replicas.lostAt, this.node.clock.now() - sinceLossMs);
      this.admit(member, hasCopy).toOwnClock(sentAt);
      for (const other of peers) if (!this.replicas.peers.has(other)) this.meet(other);
    });
  }

  /** A new peer has not been sent this replica's changes. Two that have their copies have lived apart. */
  private admit(member: MemberId, hasCopy: boolean): Peer {
    const isNew = !this.replicas.peers.has(member);
    const peer = this.replicas.peers.getOrInsertComputed(member, () => new Peer(member, this.node, this.replicas));
    peer.hasCopy = hasCopy;
    // A new replica copies the older rows. Recent ones may still be on their way to its source.
    const recently = this.node.clock.now() - REQUEST_TIMEOUT_MS;
    if (isNew) peer.fallBehind(hasCopy && this.hasCopy ? -Infinity : recently);
    return peer;
  }

  private async serve(request: IncomingRequest): Promise<void> {
    const { hasCopy, sentAt, maxAgeMs = 0, writer, withValues } = decodePacket<Question>(request.payload).message;
    const peer = this.admit(request.from.id, hasCopy);
    const { behindSince } = peer;
    // Changes are pushed again from here on, so the listing leaves no gap.
    peer.behindSince = Infinity;
    if (maxAgeMs > 0 && writer === undefined) peer.recoverFromPause();
    peer.toOwnClock(sentAt);
    const now = this.node.clock.now();
    const isWanted = (row: Row): boolean =>
      row.since.at >= behindSince ||
      (maxAgeMs > 0 && row.since.at >= now - maxAgeMs && (writer ?? row.writer) === row.writer);
    const peers = this.replicas.responsive.map(({ id }) => id);
    const { clock, floor } = this.rows.table;
    const sinceLossMs = now - this.replicas.lostAt;
    const greeting: Greeting = { hasCopy: this.hasCopy, sentAt: now, time: clock.last, floor, sinceLossMs, peers };
    request.write(encodePacket(greeting));
    if (behindSince !== Infinity || maxAgeMs > 0) await this.list(request, isWanted, withValues);
    if (request.isCancelled && behindSince !== Infinity) peer.fallBehind(behindSince);
    request.end();
  }

  private async list(request: IncomingRequest, isWanted: (row: Row) => boolean, withValues = false): Promise<void> {
    let page = new PageWriter(this.node);
    let work = 0;
    for (const held of this.rows.table.rows()) {
      const offered = isWanted(held) ? this.rows.offer(held) : undefined;
      const row = offered && (withValues ? this.replicas.asPushed(offered) : { ...offered, value: undefined });
      if (row !== undefined && !page.add(row)) {
        if (!request.write(page.encode())) await request.drained();
        page = new PageWriter(this.node);
        page.add(row);
      }
      work += 1 / ROWS_PER_TURN + (row?.value?.bytes ?? 0) / BYTES_PER_TURN;
      if (work < 1) continue;
      work = 0;
      await pause(this.node, 1);
      if (request.isCancelled) return;
    }
    if (page.rows.length > 0) request.write(page.encode());
  }
}
