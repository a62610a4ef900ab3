import { type NodeId, type PathState, put, UNREACHABLE_MS } from '../../engine/index.js';

/** The share of a repeat that each idempotent request earns. A cancelled run still costs its replica the whole work. */
const REPEATS_PER_REQUEST = 0.02;
const MAX_SAVED_REPEATS = 10;

/** After a member has come back from a silence, only one that is this many times longer suggests a crash. */
const PATIENCE_FACTOR = 10;
/** The patience falls by a second in this many seconds. */
const FADING_FACTOR = 4;

const MAX_MEMBERS = 1_024;

interface Silences {
  /** When the present one began. */
  since: number | undefined;
  /** When the patience that the earlier ones caused has faded. */
  forgottenAt: number;
}

/**
 * Limits the repeats of idempotent requests. An overloaded member falls silent like a crashed one, and repeating all its
 * requests would double the load. But it keeps coming back, and so do the replicas that would get the repeats. A repeat
 * is therefore free if the silence is unusual for both members, and is otherwise paid from a token bucket.
 */
export class RetryBudget {
  private readonly silences = new Map<NodeId, Silences>();
  private tokens = MAX_SAVED_REPEATS;

  /** Call for each idempotent request. */
  earn(): void {
    this.tokens = Math.min(MAX_SAVED_REPEATS, this.tokens + REPEATS_PER_REQUEST);
  }

  pathChanged(id: NodeId, state: PathState, now: number): void {
    const silences = this.silences.get(id) ?? put(this.silences, id, { since: undefined, forgottenAt: 0 }, MAX_MEMBERS);
    silences.since ??= now;
    if (state !== 'responsive') return;
    const patienceMs = Math.min(UNREACHABLE_MS, PATIENCE_FACTOR * (now - silences.since));
    silences.forgottenAt = Math.max(silences.forgottenAt, now + FADING_FACTOR * patienceMs);
    silences.since = undefined;
  }

  /** Whether a request that waits for `from` may be repeated at `to`. Takes a token if the repeat needs one. */
  admit(from: NodeId, to: NodeId, now: number): boolean {
    const silentMs = now - (this.silences.get(from)?.since ?? now);
    if (silentMs >= Math.max(this.patienceMs(from, now), this.patienceMs(to, now))) return true;
    if (this.tokens < 1) return false;
    this.tokens--;
    return true;
  }

  /** It does not fade while the member is silent. */
  private patienceMs(id: NodeId, now: number): number {
    const silences = this.silences.get(id);
    if (silences === undefined) return 0;
    return Math.max(0, silences.forgottenAt - (silences.since ?? now)) / FADING_FACTOR;
  }
}
