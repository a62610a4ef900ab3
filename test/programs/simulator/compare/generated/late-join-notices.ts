/** A first join is late after this long. */
const LATE_MS = 5_000;
/** The notice waits half a second for tags, and up to a second after an earlier `missed`. */
const NOTICE_MS = 2_000;
/** The second wording is that of 0.16.0, which the comparison runs too. */
const LOG_LINE = /^Missed events: this instance (took \d+ s to find|ran beside others)/;

/** Counts the notices of a late first join. Each is one `missed` and one warning, which the manual promises. */
export class LateJoinNotices {
  /** By host. */
  private readonly firstJoins = new Map<number, { startedAt: number; joinedAt: number }>();
  private readonly notifiedHosts = new Set<number>();

  recordJoin(host: number, startedAt: number, joinedAt: number): void {
    if (!this.firstJoins.has(host)) this.firstJoins.set(host, { startedAt, joinedAt });
  }

  recordMissed(host: number, now: number): void {
    const join = this.firstJoins.get(host);
    if (join === undefined) return;
    const wasLate = join.joinedAt - join.startedAt > LATE_MS;
    if (wasLate && now - join.joinedAt <= NOTICE_MS) this.notifiedHosts.add(host);
  }

  /** Without its line in the log, a `missed` has another cause. */
  count(warnings: readonly string[]): number {
    const lines = warnings.filter(text => LOG_LINE.test(text));
    return Math.min(lines.length, this.notifiedHosts.size);
  }
}
