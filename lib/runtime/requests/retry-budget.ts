import { MAX_CLUSTER_SIZE, type NodeId, type PathState, put, UNREACHABLE_MS } from '../../engine/index.js';

/** The share of a repeat that each idempotent request earns. A cancelled run still costs its replica the whole work. */
const REPEATS_PER_REQUEST = 0.02;
const MAX_SAVED_REPEATS = 10;

/** After a member has come back from a silence, only one that is this many times longer suggests a crash. */
const PATIENCE_FACTOR = 10;
/** The patience falls by a second in this many seconds. */
const FADING_FACTOR = 4;

/** A lone silence of at most this length was a pause, once the member has answered for so long again, ms. */
const MAX_PAUSE_MS = 2_000;
const PAUSE_PROOF_MS = 3_000;

const MAX_ROUTES = 1_024;

interface Silences {
  /** When the present one began. */
  since: number | undefined;
  /** When the patience that the earlier ones caused has faded. */
  forgottenAt: number;
  /** From when they count as one harmless pause, which causes no patience. Infinity if they suggest an overload. */
  harmlessAt: number;
}

/**
 * Limits the repeats of idempotent requests. An overloaded member falls silent like a crashed one, and repeating all its
 * requests would double the load. But it keeps coming back, and so do the replicas that would get the repeats. A repeat
 * is therefore free if the silence is unusual for both members, and is otherwise paid from its route's token bucket.
 */
export class RetryBudget {
  private readonly silences = new Map<NodeId, Silences>();
  /** By route. A route gets a full bucket when it first needs a token. */
  private readonly tokens = new Map<string, number>();
  /** The routes without a bucket pay for one from here. Otherwise, patterns that contain an id would repeat freely. */
  private sharedTokens = MAX_SAVED_REPEATS;

  /** Call for each idempotent request. */
  earn(routeId: string): void {
    const tokens = this.tokens.get(routeId);
    const earned = Math.min(MAX_SAVED_REPEATS, (tokens ?? this.sharedTokens) + REPEATS_PER_REQUEST);
    if (tokens === undefined) this.sharedTokens = earned;
    else this.tokens.set(routeId, earned);
  }

  pathChanged(id: NodeId, state: PathState, now: number): void {
    const silences =
      this.silences.get(id) ??
      put(this.silences, id, { since: undefined, forgottenAt: 0, harmlessAt: 0 }, MAX_CLUSTER_SIZE);
    silences.since ??= now;
    if (state !== 'responsive') return;
    const patienceMs = Math.min(UNREACHABLE_MS, PATIENCE_FACTOR * (now - silences.since));
    const isPause = silences.since >= silences.forgottenAt && now - silences.since <= MAX_PAUSE_MS;
    silences.harmlessAt = isPause ? now + PAUSE_PROOF_MS : Infinity;
    silences.forgottenAt = Math.max(silences.forgottenAt, now + FADING_FACTOR * patienceMs);
    silences.since = undefined;
  }

  /** Whether a request that waits for `from` may be repeated at `to`. Takes a token if the repeat needs one. */
  admit(routeId: string, from: NodeId, to: NodeId, now: number): boolean {
    const silentMs = now - (this.silences.get(from)?.since ?? now);
    if (silentMs >= Math.max(this.patienceMs(from, now), this.patienceMs(to, now))) return true;
    const tokens = this.tokens.get(routeId);
    if ((tokens ?? this.sharedTokens) < 1) return false;
    if (tokens === undefined) this.sharedTokens--;
    put(this.tokens, routeId, (tokens ?? MAX_SAVED_REPEATS) - 1, MAX_ROUTES);
    return true;
  }

  /** It does not fade while the member is silent. */
  private patienceMs(id: NodeId, now: number): number {
    const silences = this.silences.get(id);
    const at = silences?.since ?? now;
    if (silences === undefined || at >= silences.harmlessAt) return 0;
    return Math.max(0, silences.forgottenAt - at) / FADING_FACTOR;
  }
}
