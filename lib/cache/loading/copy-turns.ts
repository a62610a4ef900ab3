import { setImmediate } from '../../runtime/internal.js';
import type { LoadOutcome } from '../entries/outcome.js';
import type { Snapshot } from '../values/snapshot.js';

interface Turn {
  /** The size of the copies that are made in this turn. */
  bytes: number;
  /** Undefined for the turn in which the load ends. */
  start?: Promise<void>;
}

const lastTurns = new WeakMap<Snapshot, Turn>();

/**
 * All readers of a load resume together, and their copies of a large value could exhaust the heap. Each turn of the
 * event loop therefore makes at most `maxBytes` of them. Returns undefined if the reader may copy at once.
 */
export function waitToCopy({ snapshot, estimatedBytes = 0 }: LoadOutcome, maxBytes: number): Promise<void> | undefined {
  if (snapshot === undefined) return undefined;
  const turn = lastTurns.getOrInsert(snapshot, { bytes: 0 });
  if (turn.bytes > 0 && turn.bytes + estimatedBytes > maxBytes) {
    turn.bytes = 0;
    turn.start = nextTurnAfter(turn.start);
  }
  turn.bytes += estimatedBytes;
  return turn.start;
}

async function nextTurnAfter(start: Promise<void> | undefined): Promise<void> {
  await start;
  await new Promise(resolve => setImmediate(resolve));
}
