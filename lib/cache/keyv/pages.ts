/** The form in which rows travel. See docs/internals/protocol/store.md. */
import type { MemberId } from '../base/invalidation.js';
import { nextSequence } from '../base/moment.js';
import { decodePacket, encodePacket } from '../base/packet.js';
import type { Row, RowKind } from './row.js';

/** Takes a few milliseconds to write or read. */
const PAGE_BYTES = 65_536;

/** The most that a row's fields take beside its key and value. */
const FIELD_BYTES = 512;

/** Its times are in ms from the page's `sentAt`, so the replicas' clocks need not agree. */
type SentRow = readonly [
  id: string,
  tag: string,
  kind: RowKind,
  stamp: number,
  turn: number,
  writer: MemberId,
  ageMs: number,
  ttlMs: number,
  details: {
    readonly key?: string | undefined;
    readonly digest?: string | undefined;
    readonly holder?: MemberId | undefined;
    readonly recheckMs: number;
    /** Absent if the value is left out. */
    readonly bytes?: number | undefined;
    readonly fingerprint?: string | undefined;
    readonly isText?: boolean | undefined;
  },
];

interface Page {
  /** On the sender's monotonic clock. */
  readonly sentAt: number;
  readonly rows: readonly SentRow[];
}

export interface PageOptions {
  readonly clock: { now(): number };
  readonly maxMessageBytes: number;
}

/** Takes rows until a page is full. A row without a body goes without its value. */
export class PageWriter {
  readonly rows: Row[] = [];
  private bytes = 0;

  constructor(private readonly node: PageOptions) {}

  /** Returns false if the row belongs on the next page. */
  add(row: Row): boolean {
    const bytes = this.bytes + maxRowBytes(row);
    if (this.rows.length > 0 && bytes > Math.min(PAGE_BYTES, this.node.maxMessageBytes)) return false;
    this.bytes = bytes;
    this.rows.push(row);
    return true;
  }

  encode(): Uint8Array {
    const sentAt = this.node.clock.now();
    const now = Date.now();
    const rows = this.rows.map(({ id, tags, kind, stamp, turn, writer, since, expiresAt, ...row }): SentRow => {
      const { body, fingerprint, isText } = row.value ?? {};
      const recheckMs = (row.recheckAt ?? Infinity) - sentAt;
      const details = {
        recheckMs,
        key: row.key,
        digest: row.digest,
        holder: row.holder,
        bytes: body?.length,
        fingerprint,
        isText,
      };
      return [id, tags[0], kind, stamp, turn, writer, Math.ceil(sentAt - since.at), expiresAt - now, details];
    });
    return encodePacket({ sentAt, rows }, Buffer.concat(this.rows.flatMap(({ value }) => value?.body ?? [])));
  }
}

export function maxRowBytes({ id, key, tags, value }: Pick<Row, 'id' | 'key' | 'tags' | 'value'>): number {
  return FIELD_BYTES + Buffer.byteLength(JSON.stringify([id, key, tags])) + (value?.body?.length ?? 0);
}

/** @param toOwnClock converts a time of the sender to this node's clock. */
export function decodePage(
  payload: Uint8Array,
  from: MemberId,
  now: number,
  toOwnClock: (sentAt: number) => number,
): Row[] {
  const { message, body } = decodePacket<Page>(payload);
  const sentAt = toOwnClock(message.sentAt);
  const sentAtWallClock = Date.now() - (now - sentAt);
  let offset = 0;
  return message.rows.map(([id, tag, kind, stamp, turn, writer, ageMs, ttlMs, details]) => {
    const { key, digest, holder = from, recheckMs, bytes, fingerprint, isText } = details;
    const start = offset;
    offset += bytes ?? 0;
    const value = bytes === undefined ? undefined : { body: body.slice(start, offset), bytes, fingerprint, isText };
    const since = { at: sentAt - ageMs, sequence: nextSequence() };
    const expiresAt = Math.round(sentAtWallClock + ttlMs);
    const row = { id, key, tags: [tag] as const, kind, stamp, turn, writer, digest, since, expiresAt };
    return { ...row, value, recheckAt: sentAt + recheckMs, holder: value === undefined ? holder : undefined };
  });
}
