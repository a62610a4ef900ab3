import type { Invalidation } from '../base/invalidation.js';

/** No id begins with this character. */
const KEY_PREFIX = '=';

/** The tags of a value that the invalidation of any key, or of any tag, may concern. */
export const ANY_KEY = `${KEY_PREFIX}*`;
export const ANY_TAG = '*';

const MAX_TAGS = 10_000;

/** The tag of the entries whose loaders have read this key. */
export function keyTag(id: string): string {
  return KEY_PREFIX + id;
}

export function isKeyTag(tag: string): boolean {
  return tag.startsWith(KEY_PREFIX);
}

/** The tags that the invalidation of a key or tag covers. */
export function tagsCoveredBy({ kind, id }: Invalidation): [own: string, any: string] {
  return kind === 'key' ? [keyTag(id), ANY_KEY] : [id, ANY_TAG];
}

/** What a running loader has read from the cache. Its value is invalid as soon as one of those values is. */
export class Dependencies {
  /** The earliest time at which one of the values must be loaded again because of `sourceLagMs`. */
  recheckAt = Infinity;
  private tags: Set<string> | undefined;
  private state: 'collecting' | 'overflowed' | 'ended' = 'collecting';

  add(tags: readonly string[], recheckAt = Infinity): void {
    this.recheckAt = Math.min(this.recheckAt, recheckAt);
    if (this.state !== 'collecting') return;
    this.tags ??= new Set();
    for (const tag of tags) this.tags.add(tag);
    if (this.tags.size <= MAX_TAGS) return;
    this.tags = new Set([ANY_KEY, ANY_TAG]);
    this.state = 'overflowed';
  }

  list(): string[] {
    return this.tags === undefined ? [] : [...this.tags];
  }

  /** A socket or timer that the loader has created keeps this object, so it must not stay large. */
  end(): void {
    this.state = 'ended';
    this.tags = undefined;
  }
}
