import type { Room, Session } from 'socket.io-adapter';
import { decodeEvent, type GwyhNode } from '../../index.js';
import { encodeMessage } from './messages.js';
import { covers, type Entry, type PacketLog, RECORD_BYTES, type Vector } from './packet-log.js';

export type SessionToPersist = Omit<Session, 'missedPackets'>;

/** Where a client's packets begin in its server's log. */
export interface Cursor {
  readonly position: number;
  /** The offset of a client that has got none of them. */
  readonly offset: string | undefined;
  /** The client got the packets up to these from an earlier server. */
  readonly ahead: Vector;
}

/** The session of a disconnected client. */
export interface Stored extends Cursor {
  readonly session: SessionToPersist;
  readonly namespace: string;
  readonly expiresAt: number;
  /** If the session came from another server, the cursor points into that server's log. */
  readonly source?: Source;
}

/** Another server's log from `start` on. A string is the key of an entry that every server should have. */
type Snapshot = [sessions: Uint8Array[], entries: (Entry | string)[], start: number, vector: Vector, silenceMs: number];

interface Source {
  readonly entries: (Entry | string)[];
  readonly start: number;
  readonly vector: Vector;
  /** What this server had beyond the vector when the snapshot came, and where its own log continues. */
  readonly further: Entry[];
  readonly position: number;
  readonly bytes: number;
  sessions: number;
}

/** Keeps sessions, finds the packets that they missed, and moves them between servers. */
export class SessionStore {
  private readonly byPid = new Map<string, { stored: Stored; bytes: number }>();
  private bytes = 0;

  constructor(
    private readonly node: GwyhNode,
    private readonly log: PacketLog,
    private readonly maxBytes: number,
  ) {}

  get(pid: string): Stored | undefined {
    return this.byPid.get(pid)?.stored;
  }

  add(stored: Stored, encoded = this.encode(stored)): void {
    const bytes = RECORD_BYTES + (encoded?.length ?? 0);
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

  deleteIf(test: (stored: Stored) => boolean): void {
    for (const [pid, { stored }] of this.byPid) if (test(stored)) this.delete(pid);
  }

  /** The session's packets after the offset, in order. Undefined if any of them may be missing. */
  missedBy(stored: Stored, offset: string): Entry[] | undefined {
    const { log } = this;
    const { source, ahead } = stored;
    // Newest first. The client has none of the packets that came after the other server's log ended.
    const found: Entry[] = [];
    if (source !== undefined) {
      if (source.position < log.start) return undefined;
      for (let position = log.end - 1; position >= source.position; position--) {
        const entry = log.at(position)!;
        const isForLocalClients = entry.origin === undefined && entry.namespace !== undefined;
        if (!isForLocalClients && !covers(source.vector, entry.key)) found.push(entry);
      }
      for (const entry of source.further.toReversed()) found.push(entry);
    }
    const start = source?.start ?? log.start;
    let position = (source ? start + source.entries.length : log.end) - 1;
    for (; position >= Math.max(start, stored.position); position--) {
      const item = source ? source.entries[position - start]! : log.at(position)!;
      const [key, entry] = typeof item === 'string' ? [item, log.get(item)] : [item.key, item];
      if (covers(ahead, key)) continue;
      if (key === offset) break;
      found.push(entry ?? { key });
    }
    const isFound =
      position >= Math.max(start, stored.position) || (offset === stored.offset && start <= stored.position);
    const missed = found.filter(entry => selects(entry, stored) && !covers(ahead, entry.key)).toReversed();
    return isFound && missed.every(({ bytes }) => bytes !== undefined) ? missed : undefined;
  }

  /** One session with the packets that it missed, for the server that its client has returned to. */
  exportOne(stored: Stored, offset: string): Uint8Array | undefined {
    const missed = this.missedBy(stored, offset);
    if (missed === undefined) return undefined;
    const vector = this.log.vector();
    const raise = (origin: string, id: number): unknown => id > (vector.get(origin) ?? 0) && vector.set(origin, id);
    // The log does not know origins from before its time, and may forget silent ones.
    stored.source?.vector.forEach((id, origin) => raise(origin, id));
    for (const { origin, id } of missed) if (origin !== undefined && vector.has(origin)) raise(origin, id!);
    return this.snapshot([{ ...stored, position: 0, offset }], missed, 0, vector);
  }

  /** The sessions of this server's own clients, whose offsets are not known yet. */
  exportAll(): Uint8Array | undefined {
    const own = Array.from(this.byPid.values(), ({ stored }) => stored).filter(({ source }) => source === undefined);
    if (own.length === 0) return undefined;
    const start = Math.max(
      this.log.start,
      own.reduce((min, { position }) => Math.min(min, position), Infinity),
    );
    const entries = Array.from({ length: this.log.end - start }, (_, i) => this.log.at(start + i)!);
    const items = entries.map(entry => (entry.origin === undefined ? entry : entry.key));
    return this.snapshot(own, items, start, this.log.vector());
  }

  /** Adds the sessions that another server exported. */
  import(snapshot: Uint8Array): void {
    const [sessions, entries, start, vector, silenceMs] = decodeEvent(snapshot).data as Snapshot;
    const further = this.log.beyond(vector, silenceMs);
    if (further === undefined) return;
    const bytes = snapshot.length + 32 * (entries.length + further.length);
    const source = { entries, start, vector, further, position: this.log.end, bytes, sessions: 0 };
    for (const encoded of sessions) {
      const [stored, remainingMs] = decodeEvent(encoded).data as [Stored, number];
      this.add({ ...stored, expiresAt: this.node.clock.now() + remainingMs, source }, encoded);
    }
  }

  private snapshot(all: Stored[], entries: (Entry | string)[], start: number, vector: Vector): Uint8Array {
    const sessions = all.map(stored => this.encode(stored)).filter(encoded => encoded !== undefined);
    return encodeMessage('item', [sessions, entries, start, vector, this.log.silenceMs] satisfies Snapshot, Infinity);
  }

  /** A session whose data cannot be encoded stays on this server. */
  private encode({ expiresAt, source: _source, ...stored }: Stored): Uint8Array | undefined {
    try {
      return encodeMessage('item', [stored, expiresAt - this.node.clock.now()], this.maxBytes);
    } catch {
      return undefined;
    }
  }
}

export function selects({ namespace, rooms = [], except = [] }: Omit<Entry, 'key'>, stored: Stored): boolean {
  const isIn = (room: Room): boolean => stored.session.rooms.includes(room);
  if (namespace === undefined) return true;
  return namespace === stored.namespace && (rooms.length === 0 || rooms.some(isIn)) && !except.some(isIn);
}
