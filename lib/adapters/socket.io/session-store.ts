import type { Session } from 'socket.io-adapter';
import { entriesOf, type History, truncate } from './client-history.js';
import type { FetchedPackets } from './fetched-packets.js';
import type { Entry, PacketIndex } from './packet-index.js';
import { covers, type PacketLog, RECORD_BYTES, sizeOf, type Vector } from './packet-log.js';
import type { Failure } from './recovery-stats.js';
import { RoomIndex, roomsOrAll } from './room-index.js';

/** Estimated memory of a reference to an entry that is paid for elsewhere. */
const REFERENCE_BYTES = 32;

export type SessionToPersist = Omit<Session, 'missedPackets'>;

/** The session of a disconnected client. */
export interface Stored extends History {
  readonly session: SessionToPersist;
  readonly expiresAt: number;
  /** How often the client has recovered. Tells the latest state from an outdated copy. */
  readonly generation: number;
  /** Whether another server may have the session too, and so may have resumed it. */
  isShared: boolean;
  failure?: Failure;
  /** If the session came from another server, the history points into that server's log. */
  source?: AdoptedLog;
  /** The log of the server that the client had before this one. */
  readonly previousLog?: LogPeriod | undefined;
}

/** When another server's log began, and when its snapshot arrived, by this server's clock. */
export interface LogPeriod {
  readonly startedAt: number;
  readonly takenAt: number;
}

export interface AdoptedLog extends LogPeriod {
  /** The other server's entries, and then those that this server had beyond the vector. */
  readonly log: PacketIndex;
  readonly vector: Vector;
  /** Where this server's own log continues it. */
  readonly position: number;
  readonly bytes: number;
  sessions: number;
}

/** Keeps the sessions of disconnected clients, and finds the packets that they missed. */
export class SessionStore {
  private readonly byPid = new Map<string, { stored: Stored; bytes: number }>();
  /** A session that has failed is dropped from a room when a removal meets it there. */
  private readonly byRoom = new RoomIndex<Set<Stored>>();
  private bytes = 0;
  /** Oldest first. */
  private readonly replays = new Map<Entry[], { expiresAt: number; bytes: number }>();
  private replayBytes = 0;

  constructor(
    private readonly log: PacketLog,
    private readonly fetched: FetchedPackets,
    private readonly maxBytes: number,
  ) {}

  get all(): Stored[] {
    return Array.from(this.byPid.values(), ({ stored }) => stored);
  }

  get(pid: string): Stored | undefined {
    return this.byPid.get(pid)?.stored;
  }

  add(stored: Stored, encodedBytes: number): void {
    const bytes = RECORD_BYTES + encodedBytes;
    this.delete(stored.session.pid);
    this.byPid.set(stored.session.pid, { stored, bytes });
    if (!stored.failure) this.index(stored);
    this.bytes += bytes + (stored.source?.sessions === 0 ? stored.source.bytes : 0);
    if (stored.source) stored.source.sessions++;
    if (this.bytes > this.maxBytes) for (const pid of this.byPid.keys()) if (this.delete(pid) <= this.maxBytes) break;
  }

  /** Returns the bytes that remain in use. */
  delete(pid: string): number {
    const { stored, bytes = 0 } = this.byPid.get(pid) ?? {};
    this.byPid.delete(pid);
    if (stored !== undefined) this.unindex(stored);
    return (this.bytes -= bytes + (stored?.source && --stored.source.sessions === 0 ? stored.source.bytes : 0));
  }

  /** Applies a removal to the sessions that it selects, if `applies` agrees. Returns those that it has ended. */
  remove(removal: Entry, applies: (stored: Stored) => boolean): Stored[] {
    const selected = this.byRoom.getAll(removal.namespace, roomsOrAll(removal.rooms));
    if (selected.length === 0) return [];
    const except = new Set(removal.except);
    const ended: Stored[] = [];
    for (const sessions of selected) {
      for (const stored of sessions) {
        if (!stored.failure && stored.rooms.isDisjointFrom(except) && applies(stored)) {
          applyRemoval(removal, stored);
          if (stored.failure) ended.push(stored);
        }
        if (stored.failure) sessions.delete(stored);
      }
    }
    return ended;
  }

  /** The estimated memory for a list of entries, beyond what the log and the fetched packets spend on them. */
  costOfKeeping(entries: readonly Entry[]): number {
    const isPaidFor = (entry: Entry): boolean => this.log.get(entry.key) === entry || this.fetched.holds(entry);
    return entries.reduce(
      (sum, entry) => sum + (isPaidFor(entry) ? REFERENCE_BYTES : sizeOf(entry) - RECORD_BYTES / 2),
      0,
    );
  }

  /** Limits the time and memory for a history's replayed packets, which the client may fail to get again. */
  trackReplay(earlier: Entry[], expiresAt: number): void {
    const bytes = this.costOfKeeping(earlier);
    this.replays.set(earlier, { expiresAt, bytes });
    this.replayBytes += bytes;
    this.releaseReplays(-Infinity);
  }

  expire(now: number): void {
    for (const [pid, { stored }] of this.byPid) if (stored.expiresAt < now) this.delete(pid);
    this.releaseReplays(now);
  }

  /** Makes the session independent of the log before the position. */
  truncate(stored: Stored, position: number): void {
    if (stored.source === undefined) truncate(stored, this.log, position);
    else if (!stored.failure && !this.entriesSinceImport(stored, position).next().done)
      stored.failure = 'missingEvents';
  }

  /** The session's packets after the offset, in order. */
  missedBy(stored: Stored, offset: string): Entry[] | Failure {
    if (stored.failure) return stored.failure;
    const isLogged = this.log.get(offset) ?? stored.source?.log.get(offset);
    if (!isLogged && !stored.earlier.some(({ key }) => key === offset)) return 'unknownOffset';
    const missed: Entry[] = [];
    const logged = entriesOf(stored, stored.source?.log ?? this.log);
    for (const entries of [this.entriesSinceImport(stored, this.log.end), logged, stored.earlier.toReversed()]) {
      for (const entry of entries) {
        if (entry.key === offset) return missed.every(({ bytes }) => bytes) ? missed.toReversed() : 'missingEvents';
        missed.push(entry);
      }
    }
    return 'unknownOffset';
  }

  private *entriesSinceImport({ source, namespace, rooms, ahead }: Stored, end: number): Generator<Entry> {
    if (source === undefined) return;
    for (const position of this.log.select(namespace, rooms, source.position, end)) {
      const entry = this.log.at(position);
      if (continuesSource(entry, source) && !covers(ahead, entry.key)) yield entry;
    }
  }

  private index(stored: Stored): void {
    for (const room of [undefined, ...stored.rooms])
      this.byRoom.getOrInsertComputed(stored.namespace, room, () => new Set()).add(stored);
  }

  private unindex(stored: Stored): void {
    for (const room of [undefined, ...stored.rooms])
      this.byRoom.shrink(stored.namespace, room, sessions => sessions.delete(stored));
  }

  private releaseReplays(now: number): void {
    for (const [earlier, { expiresAt, bytes }] of this.replays) {
      if (expiresAt >= now && this.replayBytes <= this.maxBytes) break;
      earlier.splice(0, Infinity, { key: earlier.at(-1)!.key });
      this.replays.delete(earlier);
      this.replayBytes -= bytes;
    }
  }
}

/** Whether an entry of this server's log applies to sessions from the source. Local packets do not, but local gaps do. */
export function continuesSource({ origin, namespace, key }: Entry, { vector }: AdoptedLog): boolean {
  return origin === undefined ? namespace === undefined : !covers(vector, key);
}

/** Ends a session that the removal selects. Otherwise a client could return to a room that it was removed from. */
export function applyRemoval({ key, removesBelow = 0 }: Entry, stored: Stored): void {
  if (stored.generation < removesBelow && !covers(stored.ahead, key)) stored.failure = 'removed';
}
