import type { LeftBehindReason } from '../../../engine/index.js';
import type { Backlog } from '../direct/backlog.js';
import type { Progress } from '../messages/direct-messages.js';

/** A backlog is filling once it holds what the listener took in the last second, within these bounds. */
const MIN_MARK_BYTES = 65_536;
const MAX_MARK_BYTES = 4_194_304;
const HALF_SECOND_MS = 500;

/** In flight to one listener: the mark, but at least these bytes, and at most these events. */
const MIN_WINDOW_BYTES = 262_144;
const WINDOW_EVENTS = 16_384;

/** How far one listener is behind, and whether emits wait for it. */
export class ListenerLoad {
  /** Why emits no longer wait for it. */
  leftBehind: LeftBehindReason | undefined;
  /** Emits do not wait while no more events than this are pending. Raised when waiting has not helped. */
  slack = 0;
  /** Whether its handlers were still working at its last report. */
  isBusy = false;
  private waiting = 0;
  private room = Infinity;
  /** Bytes confirmed in the current half second, and in the one before. */
  private recentBytes = 0;
  private earlierBytes = 0;
  private periodStart = 0;

  constructor(private readonly backlog: Backlog) {}

  get isBehind(): boolean {
    return this.leftBehind !== undefined;
  }

  /** Events whose handlers have not started. */
  get pending(): number {
    return this.backlog.events + this.waiting;
  }

  reported({ waiting = 0, room = Infinity, isBusy }: Partial<Progress>, confirmedBytes: number, now: number): void {
    this.waiting = waiting;
    this.room = room;
    this.isBusy = isBusy === true;
    this.markAt(now);
    this.recentBytes += confirmedBytes;
    const hasCaughtUp = room === Infinity && waiting === 0 && this.backlog.bytes <= MIN_MARK_BYTES / 2;
    if (hasCaughtUp) this.slack = 0;
    // What piled up during the silence is no reason to wait.
    else if (this.leftBehind === 'silent') this.slack = this.pending;
    if (this.leftBehind === 'silent' || (hasCaughtUp && this.backlog.isSettled)) this.leftBehind = undefined;
  }

  /** A listener whose handler backlog is short of memory gets nothing, unless this node is closing. */
  hasWindow(isClosing: boolean, now: number): boolean {
    const { bytesInFlight, eventsInFlight } = this.backlog;
    if ((this.room < 0 && !isClosing) || eventsInFlight >= WINDOW_EVENTS) return false;
    return bytesInFlight < MIN_WINDOW_BYTES || bytesInFlight < this.markAt(now);
  }

  /** Whether its link or CPU is more than this share of a second behind. */
  isLinkBehind(share: number, now: number): boolean {
    const { bytes } = this.backlog;
    return bytes > share * MIN_MARK_BYTES && bytes > share * this.markAt(now);
  }

  /** The same for its handlers. @param more events that are not in the backlog yet. */
  areHandlersBehind(share: number, more: number): boolean {
    return this.room < Infinity && this.pending + more > share * (this.waiting + this.room);
  }

  /** The size from which the backlog counts as filling, bytes. */
  markAt(now: number): number {
    const periods = Math.floor((now - this.periodStart) / HALF_SECOND_MS);
    if (periods > 0) {
      this.earlierBytes = periods === 1 ? this.recentBytes : 0;
      this.recentBytes = 0;
      this.periodStart = now;
    }
    return Math.min(MAX_MARK_BYTES, Math.max(MIN_MARK_BYTES, this.recentBytes + this.earlierBytes));
  }
}
