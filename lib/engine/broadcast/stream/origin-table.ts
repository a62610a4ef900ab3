import { idPrefix, sameNodeId } from '../../base/node-id.js';
import type { OriginStream } from './origin-stream.js';
import type { StreamName } from '../../wire/frame.js';

/**
 * Max streams, at about 1.2 kB each when idle. Above the largest member table, so only mass restarts reach it. New
 * origins then wait until idle streams are swept.
 */
export const MAX_ORIGINS = 32_768;

/** Max origins per 32-bit id prefix. Random ids rarely collide; the limit bounds lookups with crafted ids. */
const MAX_BUCKET_SIZE = 8;

/** All streams, found by the bytes of the origin's id without making a string of them. */
export class OriginTable {
  private readonly byWord = new Map<number, OriginStream>();
  /** Lookup cache, compared by identity: callers often pass the stream's own `idBytes`. */
  private last: OriginStream | undefined;
  size = 0;

  find(idBytes: Uint8Array): OriginStream | undefined {
    if (this.last?.idBytes === idBytes) return this.last;
    let stream = this.byWord.get(idPrefix(idBytes));
    while (stream !== undefined && !sameNodeId(stream.idBytes, idBytes)) stream = stream.next;
    this.last = stream;
    return stream;
  }

  /** The stream that a frame names. Undefined if this boot of the origin is unknown. */
  findBoot({ idBytes, boot }: StreamName): OriginStream | undefined {
    const stream = this.find(idBytes);
    return stream?.boot === boot ? stream : undefined;
  }

  /** False when the table is full. */
  add(stream: OriginStream): boolean {
    const key = idPrefix(stream.idBytes);
    const first = this.byWord.get(key);
    let alike = 0;
    for (let other = first; other !== undefined; other = other.next) alike++;
    if (this.size >= MAX_ORIGINS || alike >= MAX_BUCKET_SIZE) return false;
    stream.next = first;
    this.byWord.set(key, stream);
    this.size++;
    return true;
  }

  remove(stream: OriginStream): void {
    if (this.last === stream) this.last = undefined;
    const key = idPrefix(stream.idBytes);
    const first = this.byWord.get(key);
    if (first === stream) {
      if (stream.next === undefined) this.byWord.delete(key);
      else this.byWord.set(key, stream.next);
      this.size--;
      return;
    }
    for (let before = first; before !== undefined; before = before.next) {
      if (before.next !== stream) continue;
      before.next = stream.next;
      this.size--;
      return;
    }
  }

  *[Symbol.iterator](): IterableIterator<OriginStream> {
    for (const first of this.byWord.values()) {
      let stream: OriginStream | undefined = first;
      while (stream !== undefined) {
        const { next }: OriginStream = stream;
        yield stream;
        stream = next;
      }
    }
  }
}
