import { DATA_OVERHEAD, MAX_CLUSTER_SIZE } from '../base/limits.js';
import type { NodeId } from '../base/node-id.js';
import { put } from '../base/put.js';
import { type RandomFill, randomUint32 } from '../base/random.js';
import { readMaskedHeader, unmasked } from './data-header.js';
import type { Keyring } from './keyring.js';
import type { Session } from './session.js';

const SESSION_TABLE_LIMITS = {
  /** Max sessions, about 1 kB each. Must allow about three per peer (previous, current, next). */
  maxSessions: 3 * MAX_CLUSTER_SIZE,
  /**
   * Max sessions awaiting the initiator's first packet. An initiator does not notice an eviction, so this must cover
   * one round trip of joiners: it equals the Ohai limit per second.
   */
  maxUnconfirmed: 1000,
  /** How long a session may stay unconfirmed. Matches the time for which the initiator retransmits its OkBoss. */
  unconfirmedMs: 10_000,
  /**
   * Max sessions per node id: previous, current, and the next of each side. Keeps one peer from filling the table. With
   * fewer, each side of a simultaneous open drops the session that the other prefers.
   */
  maxPerNode: 4,
};

/**
 * A packet's counter is never this far ahead. Among thousands of sessions, the random start of a handshake datagram
 * can name one by chance, and so would each unchanged retransmission. Its counter then gives it away.
 */
const MAX_COUNTER_LEAD = 2 ** 24;

/** Removed sessions whose packets are still recognized. */
const MAX_ENDED = 1_024;

export type SessionTableLimits = Readonly<typeof SESSION_TABLE_LIMITS>;

/** All live sessions, by the index that arrives in packets. Pending handshakes share those indices. */
export class SessionTable {
  /** Counter of the datagram that `match` found a session for. */
  lastCounter = 0;

  private readonly random: RandomFill;
  private readonly limits: SessionTableLimits;
  // Keys are int32 (`index | 0`): V8 keeps those unboxed, so that a lookup allocates nothing.
  private readonly sessions = new Map<number, Session>();
  private readonly reserved = new Set<number>();
  /** Expiry of each session added unconfirmed, soonest first. It may have been confirmed since. */
  private readonly unconfirmed = new Map<Session, number>();
  private readonly perNode = new Map<NodeId, number>();
  /** The key ids of the latest removed sessions, by index. */
  private readonly ended = new Map<number, string>();
  private headerKeys: HeaderKey[] = [];
  private nextExpiry = Infinity;
  private readonly dropped: Session[] = [];

  constructor(random: RandomFill, limits: Partial<SessionTableLimits> = {}) {
    this.random = random;
    this.limits = { ...SESSION_TABLE_LIMITS, ...limits };
  }

  get size(): number {
    return this.sessions.size;
  }

  get unconfirmedCount(): number {
    for (const session of this.unconfirmed.keys()) if (session.confirmed) this.unconfirmed.delete(session);
    return this.unconfirmed.size;
  }

  has(session: Session): boolean {
    return this.sessions.get(session.index | 0) === session;
  }

  /** A random index that nothing else uses; never 0, which looks like a forgotten field in a dump. */
  reserveIndex(): number {
    let index = randomUint32(this.random);
    while (index === 0 || this.reserved.has(index | 0) || this.sessions.has(index | 0)) index = (index + 1) >>> 0;
    this.reserved.add(index | 0);
    return index;
  }

  /** Gives back an index that did not become a session. */
  releaseIndex(index: number): void {
    this.reserved.delete(index | 0);
  }

  /** Whether `add` would accept a session with this node now. Lets a handshake stop before its costly part. */
  hasCapacity(remoteId: NodeId): boolean {
    if (this.dropped.length >= this.limits.maxSessions) return false;
    if (this.sessions.size >= this.limits.maxSessions && this.oldestUnconfirmed() === undefined) return false;
    const slots = this.perNode.get(remoteId) ?? 0;
    return slots < this.limits.maxPerNode || this.oldestUnconfirmed(remoteId) !== undefined;
  }

  /**
   * Takes over a session and its index. When the table is full the oldest unconfirmed session makes room, never a
   * confirmed one; returns false when there is none. The index is no longer reserved either way.
   */
  add(session: Session, now: number): boolean {
    this.reserved.delete(session.index | 0);
    if (this.sessions.has(session.index | 0) || !this.hasCapacity(session.remoteId)) return false;
    if ((this.perNode.get(session.remoteId) ?? 0) >= this.limits.maxPerNode) {
      this.evict(this.oldestUnconfirmed(session.remoteId));
    }
    // Counting is a walk, so it is only done when it can matter.
    const { maxUnconfirmed } = this.limits;
    if (!session.confirmed && this.unconfirmed.size >= maxUnconfirmed && this.unconfirmedCount >= maxUnconfirmed) {
      this.evict(this.oldestUnconfirmed());
    }
    if (this.sessions.size >= this.limits.maxSessions) this.evict(this.oldestUnconfirmed());

    this.sessions.set(session.index | 0, session);
    this.perNode.set(session.remoteId, (this.perNode.get(session.remoteId) ?? 0) + 1);
    this.retainHeaderKey(session);
    if (!session.confirmed) this.renew(session, now);
    return true;
  }

  /** Starts the waiting time of an unconfirmed session again, when its GoTeam is sent again. */
  renew(session: Session, now: number): void {
    if (session.confirmed || !this.has(session)) return;
    this.unconfirmed.delete(session);
    this.unconfirmed.set(session, now + this.limits.unconfirmedMs);
    this.refreshExpiry();
  }

  /** Forgets a session and zeroes its keys. */
  remove(session: Session): void {
    session.wipe();
    if (!this.has(session)) return;
    this.sessions.delete(session.index | 0);
    put(this.ended, session.index | 0, session.keyId, MAX_ENDED);
    if (this.unconfirmed.delete(session)) this.refreshExpiry();
    const slots = this.perNode.get(session.remoteId)! - 1;
    if (slots === 0) this.perNode.delete(session.remoteId);
    else this.perNode.set(session.remoteId, slots);
    this.releaseHeaderKey(session);
  }

  /** Forgets all sessions. For a node that stops. */
  wipe(): void {
    for (const session of this.sessions.values()) this.remove(session);
  }

  /** Finds the session a datagram is meant for, trying every header key in use. Proves nothing: `open` does. */
  match(datagram: Uint8Array): Session | undefined {
    if (datagram.length < DATA_OVERHEAD) return undefined;
    for (let i = 0; i < this.headerKeys.length; i++) {
      const candidate = this.headerKeys[i]!;
      readMaskedHeader(datagram, candidate.key);
      const session = this.sessions.get(unmasked.index | 0);
      if (session?.keyId === candidate.id && unmasked.counter - session.highestReceived < MAX_COUNTER_LEAD) {
        this.lastCounter = unmasked.counter;
        return session;
      }
    }
    return undefined;
  }

  /** Whether the datagram names a session that has been removed, under a key that is still in use. */
  namesEnded(datagram: Uint8Array): boolean {
    return this.headerKeys.some(({ id, key }) => {
      readMaskedHeader(datagram, key);
      return this.ended.get(unmasked.index | 0) === id;
    });
  }

  /** Drops sessions that were not confirmed in time. */
  timeout(now: number): void {
    if (now < this.nextExpiry) return;
    for (const [session, expiry] of this.unconfirmed) {
      if (session.confirmed) this.unconfirmed.delete(session);
      else if (expiry <= now) this.evict(session);
      else break;
    }
    this.refreshExpiry();
  }

  deadline(): number {
    return this.nextExpiry;
  }

  /** A session the table dropped by itself, until there are no more. `add` refuses when these are not drained. */
  nextDropped(): Session | undefined {
    return this.dropped.shift();
  }

  /** Header keys tried are those of the keyring and those that live sessions still need. */
  setKeyring(keyring: Keyring): void {
    const previous = this.headerKeys;
    this.headerKeys = keyring.keys.map(key => ({
      id: key.id,
      key: key.header,
      accepted: true,
      sessions: previous.find(old => old.id === key.id)?.sessions ?? 0,
    }));
    for (const old of previous) {
      if (old.sessions > 0 && keyring.positionOf(old.id) < 0) this.headerKeys.push({ ...old, accepted: false });
    }
  }

  private oldestUnconfirmed(remoteId?: NodeId): Session | undefined {
    for (const session of this.unconfirmed.keys()) {
      if (session.confirmed) this.unconfirmed.delete(session);
      else if (remoteId === undefined || session.remoteId === remoteId) return session;
    }
    return undefined;
  }

  private evict(session: Session | undefined): void {
    if (session === undefined) return;
    this.remove(session);
    this.dropped.push(session);
  }

  private refreshExpiry(): void {
    this.nextExpiry = this.unconfirmed.values().next().value ?? Infinity;
  }

  private retainHeaderKey(session: Session): void {
    const entry = this.headerKeys.find(candidate => candidate.id === session.keyId);
    if (entry !== undefined) entry.sessions++;
    else this.headerKeys.push({ id: session.keyId, key: session.headerKey, accepted: false, sessions: 1 });
  }

  private releaseHeaderKey(session: Session): void {
    const at = this.headerKeys.findIndex(candidate => candidate.id === session.keyId);
    const entry = this.headerKeys[at]!;
    entry.sessions--;
    if (entry.sessions === 0 && !entry.accepted) this.headerKeys.splice(at, 1);
  }
}

interface HeaderKey {
  readonly id: string;
  readonly key: Uint8Array;
  /** In the keyring; otherwise kept only for the sessions made with it. */
  readonly accepted: boolean;
  sessions: number;
}
