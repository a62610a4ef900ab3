import type { RoundTrip } from '../congestion/round-trip.js';
import type { PathState } from '../context/engine-event.js';

/** Retransmission timeouts in a row after which a member is silent. One may only mean that this node was stalled. */
const SILENT_RETRIES = 2;

/** Retransmissions back off to the first interval while a silence is new, and then to the second, ms. */
export const EARLY_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 1_000;
const EARLY_SILENCE_MS = 4_000;

/** While the link or the CPU is full, they then go on to this interval, ms. Doing so sooner delays the recovery. */
const FULL_BACKOFF_MS = 4_000;

/** A silent member is probed through other members at this interval, ms. */
const INDIRECT_PROBE_MS = 1_000;

/**
 * Silence after which a path is cut if others reach the member, ms. Random loss of 30 % explains it once in 10,000 times.
 * Without a session there are fewer tries, because Hellos are 1.5 s apart: at 10 % loss, seven fail once in 100,000 times.
 */
export const CUT_MS = 3_000;
export const CUT_WITHOUT_SESSION_MS = 10_000;

/** A member that others have only just reached again, after a stall or a partition, gets this long to answer, ms. */
const CONFIRMED_ALIVE_MS = 1_500;

/** A member that has shared a full CPU with this node gets this long to work off its input, ms. */
const EXCUSED_MS = 30_000;

/** Judges by its acks whether a member can be reached. Times are monotonic ms. */
export class PathMonitor {
  state: PathState = 'responsive';
  /** Retransmission timeouts since the last progress. */
  retries = 0;
  /** When the member last acknowledged something new, or the stream last became busy. */
  progressAt = 0;
  private cutAfterMs = CUT_MS;
  private askedAt = -Infinity;
  private excusedUntil = -Infinity;
  /** Since when all indirect probes of this silence have reached the member. */
  private confirmedAliveSince = Infinity;

  constructor(private readonly onChange: (state: PathState) => void) {}

  /** The stream has something to deliver again. */
  restart(now: number): void {
    this.progressAt = now;
    this.retries = 0;
  }

  /** A handshake ends a silence that began for want of a session. */
  reconnected(): void {
    this.retries = 0;
    if (this.cutAfterMs === CUT_WITHOUT_SESSION_MS) this.change('responsive');
  }

  acknowledged(now: number): void {
    this.restart(now);
    this.change('responsive');
  }

  /** @param hasSession without one, the timeout is that of a handshake, which is long enough by itself. */
  timedOut(hasSession: boolean): void {
    this.retries++;
    if (this.retries >= SILENT_RETRIES || !hasSession) this.fallSilent(hasSession);
  }

  /** @param isFull whether a full link or CPU explains the silence, which each retransmission would prolong. */
  backOff(timeoutMs: number, now: number, isFull = false): number {
    const silentMs = now - this.progressAt;
    const lateMs = isFull ? Math.min(FULL_BACKOFF_MS, silentMs / 2) : MAX_BACKOFF_MS;
    const maxMs = silentMs < EARLY_SILENCE_MS ? EARLY_BACKOFF_MS : lateMs;
    return Math.max(timeoutMs, Math.min(maxMs, timeoutMs * 2 ** this.retries));
  }

  fallSilent(hasSession: boolean): void {
    if (this.state !== 'responsive') return;
    this.cutAfterMs = hasSession ? CUT_MS : CUT_WITHOUT_SESSION_MS;
    this.confirmedAliveSince = Infinity;
    this.excusedUntil = -Infinity;
    this.change('silent');
  }

  /** A silence during which this node was starved is no sign of a cut path. */
  excuseStarvation(starvedAt: number): void {
    if (starvedAt >= this.progressAt) this.excuseUntil(starvedAt + EXCUSED_MS);
  }

  /** Nor is a silence that the member's last round trip explains. Its backlog of input may still be growing. */
  excuseSlowAnswer({ lastAt, lastMs }: RoundTrip): void {
    if (lastMs < Infinity) this.excuseUntil(lastAt + 2 * lastMs);
  }

  /** Whether to ask other members to probe this one now. */
  takeIndirectProbe(now: number): boolean {
    if (!this.isInDoubt(now) || now - Math.max(this.progressAt, this.askedAt) < INDIRECT_PROBE_MS) return false;
    this.askedAt = now;
    return true;
  }

  probedIndirectly(isReached: boolean, now: number): void {
    if (!this.isInDoubt(now)) return;
    this.confirmedAliveSince = isReached ? Math.min(this.confirmedAliveSince, now) : Infinity;
    if (now - this.confirmedAliveSince >= CONFIRMED_ALIVE_MS && now - this.progressAt >= this.cutAfterMs)
      this.change('cut');
  }

  /** Ends the monitoring of a member that has departed, or has no unicast. */
  reset(): void {
    this.change('responsive');
  }

  private excuseUntil(at: number): void {
    this.excusedUntil = Math.max(this.excusedUntil, at);
  }

  private isInDoubt(now: number): boolean {
    return this.state === 'silent' && now >= this.excusedUntil;
  }

  private change(state: PathState): void {
    if (state === this.state) return;
    this.state = state;
    this.onChange(state);
  }
}
