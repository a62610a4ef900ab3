import { NETWORK_DATAGRAM_BYTES } from '../base/limits.js';
import type { Report } from '../wire/link-frames.js';
import { BURST_WINDOW_MS, BurstWindow } from './burst-window.js';
import { CongestionController, IDLE_HALVING_MS, INITIAL_ROUND_BYTES, MIN_ROUND_MS } from './congestion-controller.js';
import { costInFull, Flow, REPORT_BYTES, START_UP_REQUESTS } from './flow.js';
import { TokenBucket } from './token-bucket.js';

/**
 * Min burst allowance: ten full datagrams (RFC 9002, section 7.7). A smaller one adds latency on quiet links; a larger
 * one overflows shallow buffers.
 */
export const MIN_BURST_BYTES = 12_000;

/** Burst allowance of a fast link, ms at its rate. Covers late timers; larger bursts build queues. */
const BURST_MS = 4;

/**
 * A run that the token bucket has let begin may get this far ahead of the rate, ms, as in Linux's TCP. Otherwise a link that is
 * held back would send a few datagrams at a time.
 */
const RUN_AHEAD_MS = 2;

/** Replaces `REPORT_BYTES` while rate-limited, because slow links need reports just as often. */
const MIN_REPORT_BYTES = 2_400;

/** Min window in `costOf` units. A smaller one idles the link while it waits for reports. */
const MIN_WINDOW_BYTES = 32_768;

/** Max unreported data, in rounds. Scaled up on lossy paths, which also lose reports. */
const UNREPORTED_ROUNDS = 4;

/** Min data between the requests that clock the burst window. The first burst must exceed twice this. */
const BURST_REPORT_BYTES = 4_800;

/** Start-up runs two doublings ahead of the arrival rate. A rate beyond that says nothing about the path. */
const MAX_RATE_TO_ARRIVAL = 4;

/**
 * Data that is queued for this long is a backlog, ms. A sender that keeps up sends even a large event sooner. On a path
 * with a queue any wait counts, or such senders would crowd out those that have yielded.
 */
const MIN_BACKLOG_MS = 500;

/** The flow to another host. The network may be the bottleneck, so congestion control sets a rate as well. */
export class PacedFlow extends Flow {
  readonly control = new CongestionController();
  protected override readonly minWindow = MIN_WINDOW_BYTES;
  /** When the period began that `limitedAt` ends. */
  private limitedSince = -Infinity;
  /** Since when data has been queued without a break; `Infinity` while none is. */
  private queuedSince = Infinity;
  private readonly burst = new BurstWindow();
  /** When the burst window last let data pass that the token bucket would have held. */
  private burstAt = -Infinity;
  private readonly bucket = new TokenBucket(0, MIN_BURST_BYTES);

  override get rate(): number {
    return this.control.rate;
  }

  override get drainRate(): number {
    return this.control.rate;
  }

  override sent(session: number, counter: number, bytes: number, isData: boolean, now: number): void {
    super.sent(session, counter, bytes, isData, now);
    if (isData && this.burstAt !== now) this.bucket.take(bytes);
  }

  /**
   * The request waits for the token bucket, because a full buffer would drop it right behind a burst. It waits less than one
   * round, or a slow link would detect its queue too late.
   */
  override shouldRequestReport(now: number, isLast = false): boolean {
    if (isLast) this.queuedSince = Infinity;
    else if (this.isBurstReportDue(now)) return this.requestReport(now, false);
    const waitsForBucket = this.dueAt > now && this.dueAt - now < MIN_ROUND_MS && this.stalledAt !== now;
    return !waitsForBucket && super.shouldRequestReport(now);
  }

  override onReport(session: number, report: Report, growthRatio: number, now: number, waitedMs = 0): boolean {
    const { path, control } = this;
    const { bytesInFlight, datagramsSettledLost } = path;
    const silentMs = this.silentFor(now);
    if (!this.takeReport(session, report, control.mode === 'steady', now, waitedMs)) return false;
    if (control.onSilenceEnded(silentMs - path.reportedWaitMs)) this.applyRate(now);
    const lostBytes = NETWORK_DATAGRAM_BYTES * (path.datagramsSettledLost - datagramsSettledLost);
    this.burst.onReport(bytesInFlight - path.bytesInFlight, lostBytes, now);
    const isFull = control.isQueueTooLong(path.reportedQueueMs, path.noiseMs);
    if (path.isRoundOver || (isFull && path.hasBegun)) this.endRound(growthRatio, now);
    return true;
  }

  protected override nextAt(now: number, continuesRun: boolean): number {
    if (now < this.queuedSince) this.queuedSince = now;
    const openAt = super.nextAt(now, continuesRun);
    if (openAt > now) return openAt;
    const readyAt = this.bucket.readyAt(now, continuesRun ? RUN_AHEAD_MS : 0);
    if (readyAt <= now) return now;
    if (this.mayBurst && this.burst.allows(this.path.bytesInFlight, now)) {
      this.burstAt = now;
      return now;
    }
    // At a low rate this runs only once per datagram, so allow a longer gap.
    const usualMs = Math.max(MIN_ROUND_MS, (2 * NETWORK_DATAGRAM_BYTES) / this.control.rate);
    if (now - this.limitedAt > usualMs) this.limitedSince = now;
    this.limitedAt = now;
    return readyAt;
  }

  protected override awake(idleMs: number, now: number): void {
    super.awake(idleMs, now);
    const { path, control } = this;
    const before = control.rate;
    this.burst.restart(now);
    if (idleMs >= IDLE_HALVING_MS) this.burst.reopen();
    if (idleMs > this.pauseMs) control.onPause();
    if (before === 0) control.start(INITIAL_ROUND_BYTES / Math.max(MIN_ROUND_MS, path.firstRoundTripMs));
    else if (idleMs >= IDLE_HALVING_MS) control.onIdle(idleMs, now);
    else if (this.awaitsReport) control.onSilence(path.roundTripMs, this.unansweredSince, now);
    if (control.rate !== before) this.applyRate(now);
  }

  protected override isRoundReportDue(now: number): boolean {
    const minBytes = this.limitedAt > this.requestedAt ? MIN_REPORT_BYTES : REPORT_BYTES;
    return super.isRoundReportDue(now, minBytes, this.control.mode === 'start' ? START_UP_REQUESTS : 1);
  }

  /** At most the receive window plus the bandwidth-delay product. */
  protected override maxInFlight(): number {
    const { path } = this;
    const { rate, pathLoss } = this.control;
    // Stop sending when reports are several rounds overdue.
    const unreported = (UNREPORTED_ROUNDS * rate * (MIN_ROUND_MS + path.roundTripMs)) / (1 - pathLoss);
    // Measured, so that it shrinks when the receiver throttles.
    const bandwidth = Math.min(rate, MAX_RATE_TO_ARRIVAL * path.arrivalRate || rate);
    const max = Math.min(this.window + costInFull(bandwidth * path.shortestRoundTripMs), costInFull(unreported));
    return Math.max(MIN_WINDOW_BYTES, max);
  }

  private get mayBurst(): boolean {
    return this.burst.isOpen && this.control.hasHeadroom && this.path.shortestRoundTripMs < BURST_WINDOW_MS;
  }

  private isBurstReportDue(now: number): boolean {
    if (this.limitedAt !== now && this.burstAt !== now) return false;
    // Half as often while the window is too small to use, as on a slow link.
    const min = this.burstAt === now ? BURST_REPORT_BYTES : 2 * BURST_REPORT_BYTES;
    return this.bytesSinceRequest >= Math.max(min, this.burst.reportBytes) && this.mayBurst;
  }

  private endRound(growthRatio: number, now: number): void {
    const { path, control } = this;
    const { roundMs, isBetweenReports, isDurationUncertain } = path;
    // The round's datagrams were sent one round trip earlier.
    const since = path.roundAt - path.roundTripMs;
    path.endRound(control.mode === 'steady' || control.mode === 'drain', now);
    const slackMs = Math.max(MIN_ROUND_MS, NETWORK_DATAGRAM_BYTES / control.rate);
    // Waiting for the receiver is no reason to raise the rate.
    const isReceiverLimited = this.stalledAt >= since && control.rate > MAX_RATE_TO_ARRIVAL * path.arrivalRate;
    const before = control.rate;
    control.onRound(
      {
        ...path.last,
        ms: roundMs,
        skippedMs: this.bucket.skippedMs,
        roundTripMs: Math.max(1, path.netRoundTrip.smoothedMs!),
        queueMs: path.queueMs,
        noiseMs: path.noiseMs,
        arrivalRate: path.arrivalRate,
        isLimited: this.limitedAt >= since,
        isBacklogged: since - this.queuedSince >= (path.hasCertainQueue ? 0 : MIN_BACKLOG_MS),
        isRateSample:
          isBetweenReports &&
          !isDurationUncertain &&
          this.stalledAt < since &&
          this.limitedSince <= since + roundMs / 4 &&
          this.limitedAt >= path.reportedSentAt - slackMs,
        growthRatio,
      },
      now,
    );
    this.bucket.skippedMs = 0;
    if (isReceiverLimited) control.rate = Math.min(control.rate, before);
    else if (this.burstAt >= since && this.mayBurst) control.rate = Math.max(control.rate, path.arrivalRate);
    this.applyRate(now);
  }

  private applyRate(now: number): void {
    const { rate } = this.control;
    this.bucket.catchesUp = !this.control.dropsEarly;
    this.bucket.setRate(rate, Math.max(MIN_BURST_BYTES, rate * BURST_MS), now);
  }
}
