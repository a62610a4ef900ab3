import { idPrefix, type NodeId, sameNodeId } from '../../base/node-id.js';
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
  private readonly byId = new Map<NodeId, OriginStream>();
  private readonly byPrefix = new Map<number, readonly OriginStream[]>();
  /** Lookup cache, compared by identity: callers often pass the stream's own `idBytes`. */
  private last: OriginStream | undefined;

  get size(): number {
    return this.byId.size;
  }

  get(id: NodeId): OriginStream | undefined {
    return this.byId.get(id);
  }

  find(idBytes: Uint8Array): OriginStream | undefined {
    if (this.last?.idBytes === idBytes) return this.last;
    const bucket = this.byPrefix.get(idPrefix(idBytes)) ?? [];
    for (let i = 0; i < bucket.length; i++) if (sameNodeId(bucket[i]!.idBytes, idBytes)) return (this.last = bucket[i]);
    return undefined;
  }

  /** The stream that a frame names. Undefined if this boot of the origin is unknown. */
  findBoot({ idBytes, boot }: StreamName): OriginStream | undefined {
    const stream = this.find(idBytes);
    return stream?.boot === boot ? stream : undefined;
  }

  /** False when the table is full. */
  add(stream: OriginStream): boolean {
    const key = idPrefix(stream.idBytes);
    const bucket = this.byPrefix.get(key) ?? [];
    if (this.size >= MAX_ORIGINS || bucket.length >= MAX_BUCKET_SIZE) return false;
    this.byPrefix.set(key, bucket.concat(stream));
    this.byId.set(stream.id, stream);
    return true;
  }

  remove(stream: OriginStream): void {
    if (this.last === stream) this.last = undefined;
    const key = idPrefix(stream.idBytes);
    const others = this.byPrefix.get(key)?.filter(other => other !== stream) ?? [];
    if (others.length > 0) this.byPrefix.set(key, others);
    else this.byPrefix.delete(key);
    this.byId.delete(stream.id);
  }

  [Symbol.iterator](): IterableIterator<OriginStream> {
    return this.byId.values();
  }
}
