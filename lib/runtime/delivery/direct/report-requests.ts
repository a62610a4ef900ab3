/**
 * A report is requested this often per high-water mark of bytes, after this many events, or with the first batch after
 * this many ms.
 */
const REPORTS_PER_WINDOW = 4;
const REPORT_EVENTS = 2_048;
const REPORT_MS = 2_000;

/** Decides when an emitter asks one listener for a progress report. Times are monotonic ms. */
export class ReportRequests {
  /** When the interval to the next request began. */
  since = -Infinity;
  /** A listener takes its emitter for failed unless a poll follows the last event. */
  lastSent: 'poll' | 'events' = 'poll';
  /** Whether the listener owes an answer: from a poll, or a batch that asks, until any report. */
  isAwaited = false;
  /** What was sent after the last request. */
  private bytes = 0;
  private events = 0;

  isOverdue(now: number): boolean {
    return this.isAwaited && now - this.since >= REPORT_MS;
  }

  /** Call when an empty backlog gets a batch. The idle time before it does not count. */
  endIdleTime(now: number): void {
    if (!this.isAwaited) this.since = now;
  }

  /** Counts a batch, and returns whether it should ask for a report. */
  countBatch(bytes: number, events: number, highWaterMark: number, now: number): boolean {
    this.lastSent = 'events';
    this.bytes += bytes;
    this.events += events;
    return (
      this.bytes >= highWaterMark / REPORTS_PER_WINDOW || this.events >= REPORT_EVENTS || now - this.since >= REPORT_MS
    );
  }

  /** @param isByNotice notices have no acks, so only the age of the first unanswered request shows a silence. */
  recordRequest(isByNotice: boolean, now: number): void {
    if (!this.isAwaited || !isByNotice) this.since = now;
    this.isAwaited = true;
    this.bytes = 0;
    this.events = 0;
  }

  recordPoll(isByNotice: boolean, now: number): void {
    this.recordRequest(isByNotice, now);
    this.lastSent = 'poll';
  }

  recordAnswer(): void {
    this.isAwaited = false;
  }
}
