import type { Moment } from '../base/moment.js';

/** An invalidation that arrived while fills were open. */
interface Conflict {
  /** The digest of the value that the invalidation spared. */
  readonly spared: string | undefined;
  /** The fills that it overtook, and the time by which they have ended. */
  readonly overtaken: number;
  readonly until: number;
  /** The digest of the latest value set since, and how many times in a row it was set. */
  candidate?: string;
  votes: number;
}

/**
 * The race guard for one key of a Keyv store, which cannot tell which `get` a `set` belongs to. Each miss opens a fill
 * and each `set` closes one. After an invalidation has overtaken n fills, any `set` may be one of them. A value is then
 * trusted once it was set n + 1 times, so that a busy key, whose fills are never all closed, is cached again.
 */
export class OpenFills {
  /** A value that `close()` admits holds all that was invalidated before this. */
  since: Moment;
  /** Counted in two generations, so that misses which no `set` follows are forgotten. */
  private recent = 0;
  private older = 0;
  private rotateAt = -Infinity;
  private lastEndsAt = -Infinity;
  private latest: Conflict | undefined;
  /** The last conflict for the value that `latest` spares. */
  private previous: Conflict | undefined;

  /** @param firstMiss no open fill is older. */
  constructor(
    readonly tags: readonly string[],
    private readonly maxLoadMs: number,
    readonly firstMiss: Moment,
  ) {
    this.since = firstMiss;
  }

  get count(): number {
    return this.recent + this.older;
  }

  open(now: number): void {
    if (now >= this.rotateAt) {
      this.older = now < this.lastEndsAt ? this.recent : 0;
      this.recent = 0;
      this.rotateAt = now + this.maxLoadMs;
    }
    this.recent++;
    this.lastEndsAt = now + this.maxLoadMs;
  }

  overtake(spared: string | undefined): void {
    if (spared !== this.latest?.spared) this.previous = this.latest;
    this.latest = { spared, overtaken: this.count, until: this.lastEndsAt, votes: 0 };
  }

  /** Treats the open fills as overtaken, whatever their values. */
  restart(now: Moment): void {
    this.overtake(undefined);
    this.since = now;
  }

  /** Returns whether the value may be stored. */
  close(now: number, digest: string): boolean {
    if (this.older > 0) this.older--;
    else this.recent--;
    const conflict = digest === this.latest?.spared ? this.previous : this.latest;
    if (conflict === undefined || now >= conflict.until) return true;
    conflict.votes = digest === conflict.candidate ? conflict.votes + 1 : 1;
    conflict.candidate = digest;
    return conflict.votes > conflict.overtaken;
  }
}
