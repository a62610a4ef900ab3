import type { GwyhNode, IncomingRequest, NodeId } from '../../index.js';
import { hashOf } from '../../runtime/internal.js';
import { STATUS_NAMESPACE } from '../../shared/index.js';
import { type Attempt, type Count, type Hit, isBefore, TIMEOUT_MS, type Update, type Verdict } from './count.js';
import type { CountTable } from './count-table.js';

/** How long a request waits for a replica, ms. */
export const MAX_WAIT_MS = 100;

/**
 * That wait consists of timers of this length. If the host is short of CPU, each fires late, and the wait stretches.
 * Otherwise a burst could starve its own decider, and so pass the limit once on each replica.
 */
const TICK_MS = 5;

/** A wait that has stretched to this length shows that the host is short of CPU, ms. */
const STARVED_WAIT_MS = 125;

/** Hits wait this long for a message that leaves anyway, ms. */
const COPY_DELAY_MS = 100;

/** A replica that has been silent for this many of those delays may be far away, and is probed only once in as many. */
const ROUNDS_PER_PROBE = 10;

/** A message holds about this many characters of updates, and as many of calls. */
const PAGE_LENGTH = 16_384;
const CALL_LENGTH = 256;
const HITS_PER_UPDATE = 8;

const pageLengthOf = (node: GwyhNode): number => Math.min(PAGE_LENGTH, node.maxMessageBytes / 4);

/**
 * | State       | The replica                                                                 |
 * | ----------- | --------------------------------------------------------------------------- |
 * | `absent`    | has not been heard from, or has passed its counts on                        |
 * | `new`       | fetches its counts                                                          |
 * | `returning` | was slow or cut off, and fetches what the others have counted in its place  |
 * | `deciding`  | has its counts                                                              |
 * | `leaving`   | still decides, while it copies its counts to their next holders             |
 */
export type State = 'absent' | 'new' | 'returning' | 'deciding' | 'leaving';

/**
 * | Call     | The sender                                                                          |
 * | -------- | ----------------------------------------------------------------------------------- |
 * | `count`  | asks for a verdict. `skipped` are the key's holders that are not to give it         |
 * | `reset`  | lifts a block                                                                       |
 * | `rejoin` | has stopped waiting, so that others may have decided in the receiver's place        |
 */
export type Call = ['count', key: string, Attempt, skipped: NodeId[]] | ['reset', key: string] | ['rejoin'];

/** A verdict is contested if the count was used a moment before, or if some askers may still avoid its decider. */
export type Ruling = [Verdict, isContested: boolean];

/** To `count`: a ruling, or the replica to ask instead. To the other calls: true. */
export type Answer = Ruling | NodeId | true;

/**
 * A request or its reply, sent as JSON. `clock` is the sender's time, which updates and calls use too. `sentAt` is that
 * moment on the receiver's clock, or a little earlier. Without it, the receiver ignores the state and the updates.
 */
type Message<Item> = [clock: number, sentAt: number | null, State, version: number, hasMore: boolean, Update[], Item[]];

/** The age is infinite if the message's state and updates were ignored. Adding `shift` converts its sender's times. */
type Received<Item> = { age: number; shift: number; hasMore: boolean; items: Item[] };

type AnswerCall = (call: Call, age: number, shift: number, from: NodeId) => Promise<Answer>;

/** The replica of this process. */
export interface OwnReplica extends Pick<Peer, 'state' | 'stateVersion'> {
  readonly name: string;
  readonly table: CountTable;
  readonly peers: ReadonlyMap<NodeId, Peer>;
  readonly unbalanced: object | undefined;
  setState(peer: Peer, state: State, version: number): void;
  replace(peer: Peer): void;
}

export const sleep = ({ clock }: GwyhNode, ms: number): Promise<void> =>
  new Promise(resolve => void clock.schedule(clock.now() + ms, resolve));

/** Exchanges messages with another replica. Each carries its sender's state, and the hits that wait for the receiver. */
export class Peer {
  readonly seed: number;
  state: State = 'absent';
  /** Messages can overtake each other. */
  stateVersion = -1;
  /** Whether it has kept a request waiting, and has not answered in time since. */
  isSilent = false;
  /** Known from its first message on. The round trip is the shortest, which a stall cannot change. */
  path = { zone: '', roundTripMs: Infinity };
  /** The first hit of each count that it has not been sent. */
  readonly unsent = new Map<Count, Hit>();
  /** How far its clock is ahead at least. Without that, hits that a pause has held up would count as new. */
  private offset = { ms: -Infinity, at: 0 };
  private readonly calls: { call: Call; resolve: (answer?: Answer) => void }[] = [];
  private isSyncDue = false;
  /** How long the last wait took that ended without an answer. */
  private lastWaitMs = 0;
  /** Until then, the others may not know that it has returned. */
  private avoidedUntil = 0;

  constructor(
    readonly id: NodeId,
    private readonly own: OwnReplica,
  ) {
    this.seed = hashOf(id);
    own.table.node.clock.endOfTurn(() => void (this.isSilent ? this.syncSoon() : this.sync()));
  }

  get isRemoved(): boolean {
    return this.own.peers.get(this.id) !== this;
  }

  /** Whether replicas nearby may be asking the copies of its counts instead of it. */
  private get mayBeAvoided(): boolean {
    return (this.isSilent || this.own.table.now < this.avoidedUntil) && this.path.roundTripMs <= MAX_WAIT_MS;
  }

  /** The calls of a turn leave together. Resolves with undefined if the replica fails, or leaves a `count` waiting. */
  call(call: Call): Promise<Answer | undefined> {
    if (this.calls.length === 0) this.own.table.node.clock.endOfTurn(() => void this.sendCalls());
    return new Promise(resolve => this.calls.push({ call, resolve }));
  }

  /** Queues a count, with its hits from this one on. */
  copy(count: Count, from: Hit, isUrgent = false): void {
    if (!isBefore(this.unsent.get(count) ?? from, from)) this.unsent.set(count, from);
    // These hits leave with their verdicts. At the end of the turn, a pause could have come in between.
    if (isUrgent) void Promise.resolve().then(() => (this.unsent.size > 0 ? this.exchange([]) : undefined));
    void this.syncSoon();
  }

  /** Exchanges the states, and resolves when neither replica has more for the other, or this one has failed. */
  async sync(): Promise<void> {
    while (!this.isRemoved && (await this.exchange([])).hasMore);
  }

  /** Sends what no other message has taken along, and finds out when a silent replica answers in time again. */
  async syncSoon(): Promise<void> {
    if (this.isSyncDue) return;
    this.isSyncDue = true;
    for (let round = 1; !this.isRemoved && (this.unsent.size > 0 || this.isSilent); round++) {
      await sleep(this.own.table.node, COPY_DELAY_MS);
      const isProbeDue = this.isSilent && (round < ROUNDS_PER_PROBE || round % ROUNDS_PER_PROBE === 0);
      if (this.unsent.size > 0 || isProbeDue) await this.sync();
    }
    this.isSyncDue = false;
  }

  /** Answers each call of a request. */
  async serve(request: IncomingRequest, answer: AnswerCall): Promise<Uint8Array> {
    // A clock that has stood still makes a message seem old. Its sender repeats it with a new offset.
    const { age, shift, items } = this.receive<Call>(request.payload, request.from.zone, TIMEOUT_MS / 2);
    const answers = await Promise.all(items.map(call => answer(call, age, shift, this.id)));
    return age === Infinity ? this.encode([], answers, NaN) : this.encode(this.takePage(items.length), answers);
  }

  private async sendCalls(): Promise<void> {
    const { node } = this.own.table;
    const batch = this.calls.splice(0, pageLengthOf(node) / CALL_LENGTH);
    if (this.calls.length > 0) void this.sendCalls();
    const startedAt = node.clock.now();
    let cancelTick!: () => void;
    const wait = (leftMs: number): void => {
      if (leftMs <= 0) this.stopWaitingFor(batch, node.clock.now() - startedAt);
      else cancelTick = node.clock.schedule(node.clock.now() + TICK_MS, () => wait(leftMs - TICK_MS));
    };
    wait(MAX_WAIT_MS);
    const { items: answers } = await this.exchange(batch.map(({ call }) => call)).finally(() => cancelTick());
    batch.forEach(({ resolve }, i) => resolve(answers[i]));
  }

  /**
   * While the host is short of CPU, only one replica is given up on, and a second has until `TIMEOUT_MS`. Both holders of
   * a key are then more likely to be starved than lost, and no other replica knows the count.
   */
  private stopWaitingFor(batch: Peer['calls'], waitedMs: number): void {
    this.lastWaitMs = waitedMs;
    const avoided = this.own.peers.values().filter(peer => peer !== this && peer.mayBeAvoided);
    if (avoided.some(({ lastWaitMs }) => Math.max(lastWaitMs, waitedMs) >= STARVED_WAIT_MS)) return;
    for (const { call, resolve } of batch) if (call[0] === 'count') resolve();
    if (!this.isSilent) void this.call(['rejoin']).then(() => this.syncSoon());
    this.isSilent = true;
  }

  /** Sends one request. If the replica has ignored its page for lack of a good `sentAt`, repeats the page once. */
  private async exchange(
    calls: Call[],
    page = this.takePage(calls.length),
    isRepeat = false,
  ): Promise<Received<Answer>> {
    const { name, table } = this.own;
    const options = { namespace: STATUS_NAMESPACE, member: this.id, timeoutMs: TIMEOUT_MS };
    const startedAt = table.now;
    const hadMore = this.unsent.size > 0 || this.own.unbalanced !== undefined;
    // The node's own warnings report a member that is lost.
    const reply = await table.node.request(`${name}:sync`, this.encode(page, calls), options).catch(() => undefined);
    const received = reply && this.receive<Answer>(reply.payload, reply.member.zone, Infinity);
    if (received === undefined || (received.age === Infinity && isRepeat)) {
      if (!this.isRemoved) this.own.replace(this);
      return { age: Infinity, shift: 0, hasMore: false, items: [] };
    }
    if (table.now - startedAt <= MAX_WAIT_MS) this.isSilent = false;
    const { hasMore } = received.age === Infinity ? await this.exchange([], page, true) : received;
    return { ...received, hasMore: hasMore || hadMore };
  }

  /** Calls and answers take little along. With a full page each, a handover would fill the link and make them late. */
  private takePage(calls: number): Update[] {
    const page: Update[] = [];
    let room = calls > 0 ? calls * CALL_LENGTH : pageLengthOf(this.own.table.node);
    for (const [count, from] of this.unsent) {
      const hits = count.hitsFrom(from, HITS_PER_UPDATE + 1);
      this.unsent.delete(count);
      if (hits.length > HITS_PER_UPDATE) this.unsent.set(count, hits.pop()!);
      page.push([count.key, count.limit, count.windowEnd, count.blockEnd, hits]);
      room -= count.key.length + 40 * (hits.length + 1);
      if (room <= 0) break;
    }
    return page;
  }

  /** JSON has null for a number that is not finite, such as an offset that is unknown. */
  private encode(page: Update[], items: Call[] | Answer[], offsetMs = this.offset.ms): Uint8Array {
    const { table, state, stateVersion, unbalanced } = this.own;
    const status = [state, stateVersion, this.unsent.size > 0 || unbalanced !== undefined];
    return Buffer.from(JSON.stringify([table.now, Math.floor(table.now + offsetMs), ...status, page, items]));
  }

  private receive<Item>(payload: Uint8Array, zone: string, maxAge: number): Received<Item> {
    const json = Buffer.from(payload).toString();
    const [clock, sentAt, state, version, hasMore, updates, items] = JSON.parse(json) as Message<Item>;
    const { now } = this.own.table;
    // The quickest recent message is the best measure. Its sender's clock may run 1 % slower than this one.
    this.offset = { ms: Math.max(clock - now, this.offset.ms - (now - this.offset.at) / 100), at: now };
    if (sentAt === null || now - sentAt > maxAge) return { age: Infinity, shift: 0, hasMore, items };
    if (now - sentAt < this.path.roundTripMs) this.path = { zone, roundTripMs: now - sentAt };
    const shift = Math.min(now, sentAt) - clock;
    for (const update of updates) this.own.table.update(update[0], count => count.merge(update, shift, now));
    if (state === 'returning') this.avoidedUntil = now + TIMEOUT_MS / 2;
    if (version > this.stateVersion) this.own.setState(this, state, version);
    return { age: now - sentAt, shift, hasMore, items };
  }
}
