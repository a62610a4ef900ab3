// Flow control for large requests. One that is still with its caller can go to another replica after a crash, whereas one
// that waits at a replica may have run. See docs/internals/protocol/unicast.md.
import { type NodeId, put } from '../../engine/index.js';
import { decodeHandlerName, encodeRequest, type HandlerName, Kind, NO_BYTES } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Query } from './query.js';

/** The payloads of one caller that may wait for one handler. */
const WINDOW_BYTES = 262_144;

/** A caller ignores a report after this long, ms, since the replica may have discarded the one that lifts it. */
const REPORT_LIFETIME_MS = 2_000;

const MAX_WINDOWS = 4_096;

/** A window is reported as the refusal of a request that no caller makes. */
const REPORT = { kind: Kind.busy, id: 0 };

export function isWindowReport(kind: number, id: number): boolean {
  return kind === REPORT.kind && id === REPORT.id;
}

/** The replica's side. Reports the room that is left, from when a caller has filled the window until nothing waits. */
export class WindowReports {
  private readonly waiting = new Map<string, { requests: number; bytes: number; isLimited: boolean }>();

  constructor(private readonly messenger: Messenger) {}

  /** Call when a request begins (1) or stops (-1) to wait. @param mayLimit false lifts the limit. */
  count(caller: NodeId, name: HandlerName, bytes: number, change: 1 | -1, mayLimit: boolean): void {
    const key = caller + name.fullName;
    const waiting = this.waiting.get(key) ?? put(this.waiting, key, { requests: 0, bytes: 0, isLimited: false });
    waiting.requests += change;
    waiting.bytes += change * bytes;
    if (waiting.requests === 0) this.waiting.delete(key);
    const wasLimited = waiting.isLimited;
    waiting.isLimited = mayLimit && waiting.requests > 0 && (wasLimited || waiting.bytes >= WINDOW_BYTES);
    if (!wasLimited && !waiting.isLimited) return;
    const room = Buffer.alloc(4);
    room.writeUInt32BE(Math.max(0, WINDOW_BYTES - waiting.bytes));
    this.messenger.send(caller, REPORT.kind, REPORT.id, encodeRequest(name, waiting.isLimited ? room : NO_BYTES));
  }
}

/** The caller's side. */
export class RequestWindows {
  private readonly windows = new Map<string, { room: number; readonly expiresAt: number }>();

  get size(): number {
    return this.windows.size;
  }

  /** Returns the handler's full name if the report begins a limit. */
  receive(member: NodeId, body: Uint8Array, now: number): string | undefined {
    const name = decodeHandlerName(body);
    if (name === undefined) return undefined;
    const key = member + name.fullName;
    const wasLimited = now < (this.windows.get(key)?.expiresAt ?? 0);
    const room = Buffer.from(body.subarray(name.prefix.length));
    this.windows.delete(key);
    if (room.length < 4) return undefined;
    put(this.windows, key, { room: room.readUInt32BE(), expiresAt: now + REPORT_LIFETIME_MS }, MAX_WINDOWS);
    return wasLimited ? undefined : name.fullName;
  }

  isFull(member: NodeId, query: Query, now: number): boolean {
    const window = this.windows.get(member + query.handler.fullName);
    return window !== undefined && now < window.expiresAt && window.room <= 0;
  }

  /** Takes room for a request. If there is none, returns when to try again at the latest. */
  take(member: NodeId, query: Query, now: number): number | undefined {
    const window = this.windows.get(member + query.handler.fullName);
    if (window === undefined || now >= window.expiresAt) return undefined;
    if (window.room <= 0) return window.expiresAt;
    window.room -= query.body.length;
    return undefined;
  }
}
