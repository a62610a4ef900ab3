import { SLICE_MS } from '../scheduling/time-slice.js';
import { HandlerQueue, type WaitingEvent } from './handler-queue.js';

/** The rate of starts is that of about this time, ms. */
const RATE_WINDOW_MS = 1_000;

/** Accounts for the events that wait for the event loop. The scheduler decides which one starts. */
export class LoopQueue extends HandlerQueue {
  /** The starts since `countedSince`. 0 until the first one of a backlog. */
  private starts = 0;
  private countedSince = 0;
  private startsPerSecond = 0;

  constructor(maxWaitMs: number | undefined) {
    super('the event loop', () => undefined, Infinity, maxWaitMs);
  }

  /** An event comes here only if it has to wait. */
  override get isBusy(): boolean {
    return true;
  }

  override get finishedPerSecond(): number {
    return this.startsPerSecond;
  }

  override push(event: WaitingEvent, now: number): void {
    if (this.length === 0) {
      this.starts = 0;
      this.countedSince = now;
    }
    super.push(event, now);
  }

  override remove(event: WaitingEvent): void {
    super.remove(event);
    if (this.length === 0) this.line.reportRoom();
  }

  /** Removes an event that starts. */
  take(event: WaitingEvent, now: number): void {
    this.hasProgressed = true;
    this.starts++;
    const elapsedMs = now - this.countedSince;
    this.startsPerSecond = (1_000 * this.starts) / Math.max(SLICE_MS, elapsedMs);
    if (elapsedMs > RATE_WINDOW_MS) {
      this.starts /= 2;
      this.countedSince += elapsedMs / 2;
    }
    this.remove(event);
  }
}
