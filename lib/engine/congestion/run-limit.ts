import type { Report } from '../wire/link-frames.js';

/** The limit of `UDP_SEGMENT` on every kernel that has it. */
const MAX_RUN_DATAGRAMS = 64;

/** Time between a lost run and the next trial, ms. It doubles with each loss until as long a run passes. */
const MIN_PAUSE_MS = 50;
export const MAX_PAUSE_MS = 60_000;

/** Runs of two that must be lost in a row to prove that the path drops runs. */
const BLACK_HOLE_TRIALS = 6;

/**
 * How many datagrams a peer's runs may have, from 1. One run per report may try up to twice the limit, and raises it by
 * arriving. A lost run lowers it to half its length. See "Runs of datagrams" in docs/internals/protocol/links.md.
 */
export class RunLimit {
  private limit = 1;
  /** The longest run that awaits a report, and the counter of its first datagram. A length of 0 means none. */
  private readonly watched = { length: 0, session: 0, counter: 0 };
  /** The session of the last report, and how many of its datagrams were missing then. */
  private session = -1;
  private missing = 0;
  private trialAt = -Infinity;
  private pauseMs = MIN_PAUSE_MS;
  private lostLength = 0;
  private lostPairs = 0;
  private hasReported = false;

  maxLength(now: number): number {
    const mayTry = now >= this.trialAt && this.watched.length <= this.limit;
    return mayTry ? Math.min(MAX_RUN_DATAGRAMS, 2 * this.limit) : this.limit;
  }

  onRun(session: number, counter: number, length: number): void {
    const { watched } = this;
    if (length <= watched.length) return;
    watched.length = length;
    watched.session = session;
    watched.counter = counter;
  }

  /** Applies a report. Returns true once, when the path has proved to drop runs. */
  onReport(session: number, { counter, received }: Pick<Report, 'counter' | 'received'>, now: number): boolean {
    const { watched } = this;
    // A report does not say which datagrams are missing. `PathMeasurement` blames size probes first, which hides runs.
    const missing = counter + 1 - received;
    const lost = missing - (session === this.session ? this.missing : 0);
    this.session = session;
    this.missing = missing;
    if (session !== watched.session) watched.length = 0;
    const length = counter >= watched.counter ? watched.length : 0;
    // If two other datagrams are missing, random loss may explain the pairs too.
    if (lost < length || lost >= length + 2) this.lostPairs = 0;
    if (length === 0) return false;
    watched.length = 0;
    if (lost < length) {
      if (length >= this.lostLength) this.pauseMs = MIN_PAUSE_MS;
      this.limit = Math.max(this.limit, length);
      return false;
    }
    this.limit = Math.min(this.limit, length >> 1);
    this.lostLength = length;
    this.trialAt = now + this.pauseMs;
    this.pauseMs = Math.min(MAX_PAUSE_MS, 2 * this.pauseMs);
    if (length > 2) return false;
    this.lostPairs++;
    if (this.lostPairs < BLACK_HOLE_TRIALS || this.hasReported) return false;
    this.hasReported = true;
    return true;
  }
}
