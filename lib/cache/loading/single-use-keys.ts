import { LRUCache } from 'lru-cache';
import { PREFIX_TABLE, prefixOf } from '../base/key-prefix.js';
import type { UnstoredReason } from '../bus/uncached-log.js';
import { loadIdOf } from '../entries/methods.js';
import type { LoadOutcome } from '../entries/outcome.js';
import type { Read } from '../entries/read.js';

/** Remembers the keys whose values serve only one reader. Waiting for another reader's load would only delay them. */
export class SingleUseKeys {
  private readonly byKey = new LRUCache<string, UnstoredReason>(PREFIX_TABLE);
  /** A prefix speaks for its other keys until one of them has had a value that readers can share. */
  private readonly byPrefix = new LRUCache<string, UnstoredReason | 'mixed'>(PREFIX_TABLE);

  /** Why the read's value will probably not be stored. */
  find(read: Read): UnstoredReason | undefined {
    if (this.byPrefix.size === 0) return undefined;
    const reason = this.byKey.get(read.loadId) ?? this.byPrefix.get(prefixIdOf(read));
    return reason === 'mixed' ? undefined : reason;
  }

  record(read: Read, { kind, value, obstacle }: LoadOutcome): void {
    const reason = kind === 'single-use' ? (obstacle?.reason ?? kind) : undefined;
    if (reason === undefined && this.find(read) === undefined) return;
    // `undefined` deletes the key.
    this.byKey.set(read.loadId, reason);
    const isSettled = value === null || value === undefined || this.byPrefix.get(prefixIdOf(read)) === 'mixed';
    if (!isSettled) this.byPrefix.set(prefixIdOf(read), reason ?? 'mixed');
  }
}

function prefixIdOf({ key, method }: Read): string {
  return loadIdOf({ id: prefixOf(key), method });
}
