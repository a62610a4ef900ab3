import type { Session } from 'socket.io-adapter';
import { entriesOf, type History, truncate } from './client-history.js';
import type { Entry, PacketIndex } from './packet-index.js';
import { covers, type PacketLog, RECORD_BYTES, type Vector } from './packet-log.js';
import type { Failure } from './recovery-stats.js';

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
  readonly source?: Source;
}

export interface Source {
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
  private bytes = 0;
  /** Oldest first. */
  private readonly replays = new Map<Entry[], { expiresAt: number; bytes: number }>();
  private replayBytes = 0;

  constructor(
    private readonly log: PacketLog,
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
    this.bytes += bytes + (stored.source?.sessions === 0 ? stored.source.bytes : 0);
    if (stored.source) stored.source.sessions++;
    if (this.bytes > this.maxBytes) for (const pid of this.byPid.keys()) if (this.delete(pid) <= this.maxBytes) break;
  }

  /** Returns the bytes that remain in use. */
  delete(pid: string): number {
    const { stored, bytes = 0 } = this.byPid.get(pid) ?? {};
    this.byPid.delete(pid);
    return (this.bytes -= bytes + (stored?.source && --stored.source.sessions === 0 ? stored.source.bytes : 0));
  }

  /** Limits the time and memory for a history's replayed packets, which the client may fail to get again. */
  trackReplay(earlier: Entry[], expiresAt: number): void {
    const bytes = this.log.costOfKeeping(earlier);
    this.replays.set(earlier, { expiresAt, bytes });
    this.replayBytes += bytes;
    this.releaseReplays(-Infinity);
  }

  expire(now: number): void {
    for (const [pid, { stored }] of this.byPid) if (stored.expiresAt < now) this.delete(pid);
    this.releaseReplays(now);
  }

  /** Makes the sessions independent of the log before the position. */
  truncate(position: number): void {
    for (const stored of this.all) {
      if (stored.source === undefined) truncate(stored, this.log, position);
      else if (!this.entriesSinceImport(stored, position).next().done) stored.failure ??= 'missingEvents';
    }
  }

  /** The session's packets after the offset, in order. */
  missedBy(stored: Stored, offset: string): Entry[] | Failure {
    if (stored.failure) return stored.failure;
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
    for (const entry of this.log.select(namespace, rooms, source.position, end))
      if (continuesSource(entry, source) && !covers(ahead, entry.key)) yield entry;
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
export function continuesSource({ origin, namespace, key }: Entry, { vector }: Source): boolean {
  return origin === undefined ? namespace === undefined : !covers(vector, key);
}

/** Ends the session if the entry removes it. Otherwise a client could return to a room that it was removed from. */
export function applyRemoval(
  { key, namespace, rooms = [], except = [], removesBelow = 0 }: Entry,
  stored: Stored,
): void {
  const isIn = (room: string): boolean => stored.rooms.has(room);
  const isSelected = namespace === stored.namespace && (rooms.length === 0 || rooms.some(isIn)) && !except.some(isIn);
  if (isSelected && stored.generation < removesBelow && !covers(stored.ahead, key)) stored.failure = 'removed';
}
