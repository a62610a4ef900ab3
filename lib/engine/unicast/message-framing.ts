import { readUint, writeUint } from '../base/byte-order.js';

/** Body length (4 bytes), kind (1) and id (6), big-endian. */
export const HEADER_BYTES = 11;

/** An incomplete body up to this size is kept when its sender departs, so that it is never skipped. */
export const UNICAST_KEPT_BYTES = 4_096;

/** Kinds that the engine uses itself. A probe is empty, and only draws an ack. */
export const PROBE_KIND = 0;
/** Empty too. Asks that the stream in the other direction, which carries the replies, stays in the zones of its ends. */
export const CONFINE_KIND = 254;
export const FRAGMENT_KIND = 255;

/** Written ahead of another message, past all lanes. The host reads it like any other message. */
export const PREAMBLE_KIND = 64;

/** A larger body is sent in fragments of this size. */
export const FRAGMENT_BYTES = 4_096;

export const SIZE_CLASSES = 3;

/** Messages of different classes are interleaved. Class 0 is never fragmented. */
export function sizeClassOf(bodyBytes: number): number {
  return bodyBytes <= FRAGMENT_BYTES ? 0 : bodyBytes <= 32 * FRAGMENT_BYTES ? 1 : 2;
}

/** Called for each message. `body` is undefined if its `length` exceeds the limit. */
type MessageListener = (kind: number, id: number, body: Uint8Array | undefined, length: number) => void;

/** A message of which only the start has arrived. */
export interface IncompleteUnicast {
  readonly kind: number;
  readonly id: number;
  readonly length: number;
  readonly start: Uint8Array;
}

export function writeHeader(target: Uint8Array, at: number, kind: number, id: number, length: number): void {
  writeUint(target, at, 4, length);
  target[at + 4] = kind;
  writeUint(target, at + 5, 6, id);
}

/** Splits a byte stream into messages, and joins their fragments. A body that arrives in one piece is not copied. */
export class MessageParser {
  /** The header may be split between two chunks. */
  private readonly header = new Uint8Array(HEADER_BYTES);
  private headerBytes = 0;
  private length = 0;
  private kind = 0;
  private id = 0;
  private received = 0;
  private body: Uint8Array | undefined;
  private isSkipping = false;
  /** The fragments of each size class form a nested stream of messages. */
  private readonly nested: (MessageParser | undefined)[] = [];

  constructor(
    private readonly maxBodyBytes: number,
    private readonly onMessage: MessageListener,
    private readonly isNested = false,
  ) {}

  push(bytes: Uint8Array, start: number): void {
    const { header } = this;
    let at = start;
    while (at < bytes.length) {
      while (this.headerBytes < HEADER_BYTES && at < bytes.length) header[this.headerBytes++] = bytes[at++]!;
      if (this.headerBytes < HEADER_BYTES) return;
      this.length = readUint(header, 0, 4);
      this.kind = header[4]!;
      this.id = readUint(header, 5, 6);
      const count = Math.min(this.length - this.received, bytes.length - at);
      this.append(bytes.subarray(at, at + count));
      at += count;
    }
  }

  get incomplete(): IncompleteUnicast[] {
    const { kind, id, length, body } = this;
    const nested = this.nested.flatMap(parser => parser?.incomplete ?? []);
    return body === undefined ? nested : [{ kind, id, length, start: body.subarray(0, this.received) }, ...nested];
  }

  /** Frees a large incomplete body. The rest of its message will be skipped. */
  discardBody(): void {
    for (const parser of this.nested) parser?.discardBody();
    if (this.length <= UNICAST_KEPT_BYTES) return;
    this.isSkipping ||= this.body !== undefined;
    this.body = undefined;
  }

  /** The next byte starts a stream. */
  reset(): void {
    this.nested.length = 0;
    this.endMessage();
  }

  private endMessage(): void {
    this.headerBytes = 0;
    this.received = 0;
    this.body = undefined;
    this.isSkipping = false;
  }

  private append(part: Uint8Array): void {
    const { kind, id, length } = this;
    const isFragment = kind === FRAGMENT_KIND && !this.isNested;
    if (isFragment && id < SIZE_CLASSES) {
      this.nested[id] ??= new MessageParser(this.maxBodyBytes, this.onMessage, true);
      this.nested[id].push(part, 0);
    }
    const isSkipped = this.isSkipping || isFragment || kind === PROBE_KIND;
    if (length <= this.maxBodyBytes && !isSkipped) {
      if (part.length === length) this.body = part;
      else {
        this.body ??= new Uint8Array(length);
        this.body.set(part, this.received);
      }
    }
    this.received += part.length;
    if (this.received < length) return;
    if (!isSkipped) this.onMessage(kind, id, this.body, length);
    this.endMessage();
  }
}
