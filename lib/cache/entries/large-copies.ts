import { setImmediate } from '../../runtime/internal.js';
import type { KeyWarnings, NamedKey } from '../bus/key-warnings.js';
import type { Snapshot } from '../values/snapshot.js';

/** The copies of one turn of the event loop. A single copy may be larger. */
const TURN_BYTES = 16 * 2 ** 20;

/** Smaller copies never wait, so that most hits schedule nothing. */
const MIN_PACED_BYTES = TURN_BYTES / 256;

/** A copy of this size takes about half a millisecond. The warning comes once a value's copies fill two turns in a second. */
const MIN_COSTLY_BYTES = TURN_BYTES / 32;

const REMEDY = 'Freeze it and each object in it, so that all readers share it. Or cache smaller parts.';

/** These belong to the process, since its caches share the heap. */
const waiting: { readonly bytes: number; readonly resume: () => void }[] = [];
let bytesOfTurn = 0;

const lastSeconds = new WeakMap<Snapshot, { readonly endsAt: number; copies: number }>();

export function isLarge(snapshot: Snapshot | undefined): snapshot is Snapshot {
  return snapshot !== undefined && snapshot.copyBytes >= MIN_PACED_BYTES;
}

/** Spreads large copies over turns of the event loop, so that the first readers can finish before all have one. */
export async function waitToCopy(snapshot: Snapshot, key: NamedKey, warnings: KeyWarnings): Promise<void> {
  const bytes = snapshot.copyBytes;
  if (bytes >= MIN_COSTLY_BYTES && countInSecond(snapshot) * bytes > 2 * TURN_BYTES)
    warnings.warn('GWYH_CACHE_COPY_COSTLY', key, `is large and read often, and each read makes a copy. ${REMEDY}`);
  if (waiting.length > 0 || !admit(bytes)) await new Promise<void>(resume => waiting.push({ bytes, resume }));
}

/** Counts a copy of the snapshot, and returns how many this second has had. */
function countInSecond(snapshot: Snapshot): number {
  const now = performance.now();
  if (now >= (lastSeconds.get(snapshot)?.endsAt ?? 0)) lastSeconds.set(snapshot, { endsAt: now + 1_000, copies: 0 });
  return ++lastSeconds.get(snapshot)!.copies;
}

function admit(bytes: number): boolean {
  if (bytesOfTurn > 0 && bytesOfTurn + bytes > TURN_BYTES) return false;
  if (bytesOfTurn === 0) setImmediate(beginTurn);
  bytesOfTurn += bytes;
  return true;
}

function beginTurn(): void {
  bytesOfTurn = 0;
  while (waiting.length > 0 && admit(waiting[0]!.bytes)) waiting.shift()!.resume();
}
