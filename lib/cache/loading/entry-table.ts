import { idOf, type Invalidation, MAX_ID_LENGTH, nameOf } from '../base/invalidation.js';
import { TaggedTable } from '../base/tagged-table.js';

/** Begins each slot that is not a plain key. */
const ESCAPE = '\0';

/** A value that a `GwyhCache` has stored. */
export interface Entry {
  readonly value: unknown;
  readonly tags: readonly string[];
  readonly bytes: number;
  /** The ends of the TTL and of `staleMs`, on `performance.now()`. */
  readonly freshUntil: number;
  readonly staleUntil: number;
  /** On the node's clock. Undefined unless the source may have lagged. */
  readonly recheckAt: number | undefined;
}

/** Holds entries by slot instead of by id. Most keys are their own slot, so that a hit builds and hashes no string. */
export class EntryTable extends TaggedTable<Entry> {
  override select(invalidation: Invalidation): string[] {
    return super.select(invalidation.kind === 'key' ? { kind: 'key', id: slotOfId(invalidation.id) } : invalidation);
  }
}

export function slotOf(path: string, key: string): string {
  return path === '' && isPlain(key) ? key : ESCAPE + idOf(path, key);
}

function slotOfId(id: string): string {
  const key = nameOf('', id);
  return key !== undefined && isPlain(key) ? key : ESCAPE + id;
}

/** The id of a longer key is a hash. */
function isPlain(key: string): boolean {
  return key.length < MAX_ID_LENGTH && key.charCodeAt(0) !== 0;
}
