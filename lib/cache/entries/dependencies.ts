import type { Invalidation } from '../base/invalidation.js';
import type { Moment } from '../base/moment.js';
import type { CrashExpiry, Loaded } from '../bus/crash-expiry.js';
import { type Basis, mergeBases } from './basis.js';
import type { LoadOutcome } from './outcome.js';

/** No id begins with this character. */
const KEY_PREFIX = '=';

/** The tags of a value that the invalidation of any key, or of any tag, may concern. */
export const ANY_KEY = `${KEY_PREFIX}*`;
export const ANY_TAG = '*';

/** Replaces more tags than the cache can hold. */
export const ANYTHING: readonly string[] = [ANY_KEY, ANY_TAG];

/** How many tags of its reads a load or a transaction remembers. */
export const MAX_TAGS = 10_000;

/** The tag of the entries whose loaders have read this key. */
export function keyTag(id: string): string {
  return KEY_PREFIX + id;
}

export function isKeyTag(tag: string): boolean {
  return tag.startsWith(KEY_PREFIX);
}

/** Separates an entry's tags from the ids of the keys that its loader has read. */
export function splitTags(all: readonly string[]): { tags: string[]; keysRead: string[] } {
  return {
    tags: all.filter(tag => !isKeyTag(tag)),
    keysRead: all.filter(isKeyTag).map(tag => tag.slice(KEY_PREFIX.length)),
  };
}

export function tagsCoveredBy({ kind, id }: Invalidation): [own: string, any: string] {
  return kind === 'key' ? [keyTag(id), ANY_KEY] : [id, ANY_TAG];
}

/** What a running loader has read from the cache. Its value is invalid as soon as one of those values is. */
export class Dependencies {
  /** For each tag, the sequence number of its first read. The value held all that was invalidated before. */
  readonly tags = new Map<string, number>();
  /** The earliest time at which one of the values expires because of `sourceLagMs`. */
  trustedUntil = Infinity;
  /** The earliest recheck of one of the values. */
  recheckAt = Infinity;
  /** The earliest start of the values' loads, on the node's clock. */
  oldestAt = Infinity;
  /** The earliest start and the earliest end of the loads whose doubt after a crash is inherited. */
  exposedAt = Infinity;
  exposedEndAt = Infinity;
  /** The loads that the values were built from, by key. Undefined without `distribute`, and once one is not known. */
  bases: Map<string, Basis> | undefined;
  private state: 'collecting' | 'overflowed' | 'ended' = 'collecting';

  /** @param crashes belongs to the loader's cache. */
  constructor(
    private readonly start: Moment,
    private readonly crashes: CrashExpiry,
  ) {}

  add(tags: readonly string[], sequence: number): void {
    if (this.state !== 'collecting') return;
    for (const tag of tags) this.tags.set(tag, Math.min(sequence, this.tags.get(tag) ?? Infinity));
    if (this.tags.size <= MAX_TAGS) return;
    this.tags.clear();
    this.bases = undefined;
    this.add(ANYTHING, this.start.sequence);
    this.state = 'overflowed';
  }

  /** @param crashes belongs to the cache that was read. */
  addOutcome(outcome: LoadOutcome, sequence: number, crashes: CrashExpiry): void {
    const { tags, bases, trustedUntil, recheckAt, since } = outcome;
    this.add(tags, sequence);
    this.trustedUntil = Math.min(this.trustedUntil, trustedUntil);
    this.recheckAt = Math.min(this.recheckAt, recheckAt);
    this.oldestAt = Math.min(this.oldestAt, since.at);
    const inherited = crashes.inheritedBy(this.crashes, outcome);
    if (inherited !== undefined) this.addExposure(inherited);
    if (bases === undefined) this.bases = undefined;
    for (const basis of bases ?? []) {
      const key = basis.tags[0]!;
      const known = this.bases?.get(key);
      this.bases?.set(key, known === undefined ? basis : mergeBases(known, basis));
    }
  }

  /** A socket or timer that the loader has created keeps this object, so it must not stay large. */
  end(): void {
    this.state = 'ended';
    this.bases = undefined;
    this.tags.clear();
  }

  private addExposure({ since, exposedAt = since.at, loadMs = 0 }: Loaded): void {
    this.exposedAt = Math.min(this.exposedAt, exposedAt);
    this.exposedEndAt = Math.min(this.exposedEndAt, exposedAt + loadMs);
  }
}
