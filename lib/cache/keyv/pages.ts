/** The form in which rows travel. See docs/internals/protocol/store.md. */
import type { GwyhNode } from '../../runtime/index.js';
import type { MemberId } from '../base/invalidation.js';
import { nextSequence } from '../base/moment.js';
import { decodePacket, encodePacket } from '../base/packet.js';
import type { Row, StoredValue, Version } from './row.js';

/** Takes a few milliseconds to write or read. */
const PAGE_BYTES = 65_536;

/** The most that a row's fields take beside its key and value. */
const FIELD_BYTES = 600;

type SharedFields = Version & Pick<Row, 'id' | 'key' | 'tags' | 'kind' | 'digest' | 'holder' | 'loadFormat'>;

/** Its times are in ms from the page's `sentAt`, so the replicas' clocks need not agree. The bodies follow the rows. */
type SentRow = [fields: SharedFields, ageMs: number, ttlMs: number, recheckMs: number, value: StoredValue | null];

/** Takes rows until a page is full. A row without a body goes without its value. */
export class PageWriter {
  readonly rows: Row[] = [];
  private bytes = 0;

  constructor(private readonly node: GwyhNode) {}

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
    const rows = this.rows.map(({ id, key, tags, kind, stamp, turn, writer, digest, holder, ...row }): SentRow => {
      const fields = { id, key, tags, kind, stamp, turn, writer, digest, holder, loadFormat: row.loadFormat };
      const value = row.value ? { ...row.value, body: undefined as never } : null;
      return [fields, sentAt - row.since.at, row.expiresAt - Date.now(), (row.recheckAt ?? Infinity) - sentAt, value];
    });
    return encodePacket({ sentAt, rows }, Buffer.concat(this.rows.flatMap(({ value }) => value?.body ?? [])));
  }
}

export function maxRowBytes({ id, key, tags, value }: Pick<Row, 'id' | 'key' | 'tags' | 'value'>): number {
  return FIELD_BYTES + Buffer.byteLength(JSON.stringify([id, key, tags])) + (value?.body?.length ?? 0);
}

/** @param toOwnClock converts a time of the sender to this node's clock. */
export function decodePage(page: Uint8Array, from: MemberId, now: number, toOwnClock: (at: number) => number): Row[] {
  const { message, body } = decodePacket<{ sentAt: number; rows: SentRow[] }>(page);
  const sentAt = toOwnClock(message.sentAt);
  let end = 0;
  return message.rows.map(([fields, ageMs, ttlMs, recheckMs, sent]) => {
    end += sent?.bytes ?? 0;
    const value = sent ? { ...sent, body: body.slice(end - sent.bytes, end) } : undefined;
    const since = { at: sentAt - ageMs, sequence: nextSequence() };
    const expiresAt = Math.round(Date.now() + ttlMs - (now - sentAt));
    const holder = value ? undefined : (fields.holder ?? from);
    return { ...fields, value, holder, since, expiresAt, recheckAt: sentAt + recheckMs };
  });
}
