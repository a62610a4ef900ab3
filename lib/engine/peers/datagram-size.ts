import {
  DATA_OVERHEAD,
  JUMBO_DATAGRAM_BYTES,
  LOOPBACK_BULK_BYTES,
  LOOPBACK_DATAGRAM_BYTES,
  NETWORK_DATAGRAM_BYTES,
} from '../base/limits.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import type { EngineOptions } from '../context/engine-options.js';
import { type Probe, SizeTrial } from './size-trial.js';

/**
 * Datagrams up to this size are assumed to pass any path that carried a handshake, bytes. Must fit a member page; a
 * higher value keeps bursts off narrower paths.
 */
const MIN_DATAGRAM_BYTES = 512;

/**
 * The sizes that a search climbs (RFC 8899, section 5.3.2): the base, then what common MTUs leave over IPv6, namely
 * tunnels of 1,400 and 1,450, Ethernet, and jumbo frames of 8,896 and 9,000. Only one step of a search fails.
 */
const STEPS = [NETWORK_DATAGRAM_BYTES, 1_352, 1_402, 1_452, 8_848, JUMBO_DATAGRAM_BYTES];

/** Signs of loss among larger datagrams that start a check. A single loss should not cost a probe. */
const LIMIT_SUSPICIONS = 3;

/** A size fails when this many small probes were answered and none of that size. A wrong result only costs speed. */
export const LIMIT_PROBES = 4;

/**
 * Replaces `LIMIT_PROBES` for sizes that single frames need, where a wrong result drops frames and logs a false
 * warning. At 30 % loss each way, that happens once in 10 million checks.
 */
const NARROW_LIMIT_PROBES = 24;

/** Min time between checks of one size, ms. Trades probes on lossy paths against noticing a changed path. */
const LIMIT_RECHECK_MS = 5_000;

/**
 * Time before a finished search is repeated, ms (RFC 8899, section 5.1.1). Must outlast the OS's path MTU cache, 10
 * minutes on Linux, or probes are fragmented and pass.
 */
export const SIZE_RAISE_MS = 660_000;

/** Pause in searching after a black hole, ms. Limits repeated data loss on a path that passes only probes. */
export const BLACK_HOLE_PAUSE_MS = 60_000;

/** A round of probes lasts one round trip plus this, ms. */
const ROUND_SLACK_MS = 25;

/** `control`: nothing else. `repair`: at least one retransmission. */
export type DatagramContent = 'control' | 'data' | 'repair';

interface DatagramSizeHost {
  roundTripMs(now: number): number;
  /** `nextProbe` has a probe to send. */
  probeReady(): void;
  /** The path cannot carry every frame: datagrams above `maxBytes` are dropped. */
  narrowed(maxBytes: number): void;
}

type Context = Pick<EngineContext, 'timers' | 'counters' | 'overload'> & {
  readonly options: Pick<EngineOptions, 'maxDatagramBytes' | 'forbidsFragments'>;
};

/**
 * Path MTU discovery for one peer (RFC 8899). A path starts with an assumed size. Full datagrams start a search for a
 * larger one, and signs of loss start a check of the size in use.
 */
export class DatagramSize {
  // Only `setLimits()` writes the sizes, down to `failedBytes`.
  /** Largest datagram to fill, bytes. */
  bytes = 0;
  /** Largest datagram with control or repairs, which must arrive after a raised size stops passing, bytes. */
  base = 0;
  /** Largest datagram with nothing but segments of long messages, bytes. */
  bulkBytes = 0;
  /** Longest frame that is expected to reach the peer, bytes. */
  frameBytes = 0;
  /** Longest frame of new unicast data, bytes. Unlike other frames, it is never forwarded to a narrower path. */
  unicastFrameBytes = 0;
  /** Whether the path drops a size that is used without proof. */
  private isBelowAssumed = false;
  /** The largest size known to pass, and the smallest known to fail, bytes. */
  private passedBytes = MIN_DATAGRAM_BYTES;
  private failedBytes = Infinity;
  private isSameHost = false;
  private warnedBytes = Infinity;
  /** When a size in use was last checked, and when the next search for a larger one may start. */
  private checkedAt = -Infinity;
  private raiseAt = -Infinity;
  /** When a check last ended without any answer. */
  private outageAt = -Infinity;
  /** Since the last check: the largest datagram sent, and the signs of loss. */
  private largestSent = 0;
  private suspicions = 0;
  private sentSinceReport = 0;
  private raisedSinceReport = 0;
  private missingAtReport = 0;
  private trial: SizeTrial | undefined;
  private trials = 0;
  private readonly timer = new Timer(now => this.tick(now));

  constructor(
    private readonly context: Context,
    private readonly host: DatagramSizeHost,
  ) {
    this.setLimits(MIN_DATAGRAM_BYTES, Infinity);
  }

  get isChecking(): boolean {
    return this.trial !== undefined;
  }

  get hasProbe(): boolean {
    return this.trial?.hasProbe ?? false;
  }

  isKnownToFail(bytes: number): boolean {
    return bytes >= this.failedBytes;
  }

  /** Starts over on a new path. */
  begin(isSameHost: boolean): void {
    this.stop();
    this.isSameHost = isSameHost;
    this.setLimits(MIN_DATAGRAM_BYTES, Infinity);
    this.warnedBytes = Infinity;
    this.checkedAt = -Infinity;
    this.outageAt = -Infinity;
    this.raiseAt = -Infinity;
  }

  stop(): void {
    this.context.timers.cancel(this.timer);
    this.trial = undefined;
    this.suspicions = 0;
    this.largestSent = 0;
  }

  /** Records a datagram. A repair is a sign of loss. So is control of an untested size, which no report covers. */
  sent(bytes: number, content: DatagramContent, now: number): void {
    if (bytes > MIN_DATAGRAM_BYTES) {
      this.sentSinceReport++;
      if (bytes > NETWORK_DATAGRAM_BYTES && !this.isSameHost) this.raisedSinceReport++;
      if (bytes > this.largestSent) this.largestSent = bytes;
    }
    // Probing as a precaution would add to the load of a node that is behind, as all are in a mass start.
    const isUntested = content === 'control' && bytes > this.passedBytes && !this.context.overload.isBehind(now);
    if (content === 'repair' || isUntested) this.suspect(1, now);
  }

  /** Records a receiver report. @param missing datagrams of the session that have not arrived. */
  reported(missing: number, now: number): void {
    // Retransmissions of the base size still arrive when a raised size no longer does.
    const sent = this.raisedSinceReport || this.sentSinceReport;
    if (sent > 0 && missing - this.missingAtReport >= sent) this.suspect(sent, now);
    this.sentSinceReport = 0;
    this.raisedSinceReport = 0;
    this.missingAtReport = missing;
  }

  suspect(count: number, now: number): void {
    if (this.largestSent === 0) return;
    this.suspicions += count;
    if (this.suspicions < LIMIT_SUSPICIONS || this.trial !== undefined) return;
    const bytes = Math.min(this.bulkBytes, Math.max(this.largestSent, NETWORK_DATAGRAM_BYTES));
    const lastAt = bytes > this.passedBytes ? this.outageAt : this.checkedAt;
    if (now - lastAt >= LIMIT_RECHECK_MS) this.test(bytes, now);
  }

  /** Tests the size that every path must carry, in place of any other test. */
  checkBase(now: number): void {
    if (this.trial?.bytes !== NETWORK_DATAGRAM_BYTES) this.test(NETWORK_DATAGRAM_BYTES, now);
  }

  /** A larger datagram would have been of use. */
  wantLarger(now: number): void {
    if (this.trial !== undefined) return;
    if (this.isBelowAssumed) {
      if (now - this.checkedAt < LIMIT_RECHECK_MS) return;
      this.test(this.suspicions >= LIMIT_SUSPICIONS ? this.passedBytes : this.failedBytes, now);
    } else if (now >= this.raiseAt && !this.isSameHost && this.bytes < this.context.options.maxDatagramBytes) {
      this.setLimits(this.passedBytes, Infinity);
      this.raise(now);
    }
  }

  nextProbe(): Probe | undefined {
    const probe = this.trial?.nextProbe();
    if (probe !== undefined && this.hasProbe) this.host.probeReady();
    return probe;
  }

  /** Applies a path response. Returns whether the token belongs to a probe. */
  answered(token: Uint8Array): boolean {
    return this.trial?.answered(token) ?? false;
  }

  /** The sizes in use follow from the limits. Every datagram needs them, so they are worked out only here. */
  private setLimits(passedBytes: number, failedBytes: number): void {
    const { isSameHost } = this;
    this.passedBytes = passedBytes;
    this.failedBytes = failedBytes;
    this.isBelowAssumed = failedBytes <= (isSameHost ? LOOPBACK_BULK_BYTES : NETWORK_DATAGRAM_BYTES);
    const max = this.isBelowAssumed ? passedBytes : Infinity;
    this.base = Math.min(max, isSameHost ? LOOPBACK_DATAGRAM_BYTES : NETWORK_DATAGRAM_BYTES);
    this.bytes = isSameHost ? this.base : Math.max(this.base, passedBytes);
    this.bulkBytes = isSameHost ? Math.min(max, LOOPBACK_BULK_BYTES) : this.bytes;
    this.frameBytes = Math.min(max, NETWORK_DATAGRAM_BYTES) - DATA_OVERHEAD;
    this.unicastFrameBytes = this.bytes > this.base ? this.bytes - DATA_OVERHEAD : this.frameBytes;
  }

  private test(bytes: number, now: number, isRaise = false): void {
    const wouldDropFrames = bytes <= NETWORK_DATAGRAM_BYTES && bytes < this.failedBytes;
    // After an ICMP error the OS may fragment the next probe, which would then pass.
    const isOnce = isRaise && this.context.options.forbidsFragments !== true;
    const probes = wouldDropFrames ? NARROW_LIMIT_PROBES : LIMIT_PROBES;
    this.trial = new SizeTrial(bytes, this.trials, probes, isOnce, isRaise);
    this.trials++;
    this.context.timers.set(this.timer, now);
  }

  private tick(now: number): void {
    const { bytes, isRaise, verdict } = this.trial!;
    if (verdict === undefined) {
      this.trial!.beginRound();
      this.host.probeReady();
      return this.context.timers.set(this.timer, now + ROUND_SLACK_MS + this.host.roundTripMs(now));
    }
    if (isRaise) return this.raiseEnded(bytes, verdict, now);
    if (verdict === 'passed') return this.passed(bytes, now);
    if (verdict === 'failed') return this.failed(bytes, now);
    this.outageAt = now;
    this.endCheck(now);
  }

  /** Tries the next step, if there is one. */
  private raise(now: number): void {
    const max = this.context.options.maxDatagramBytes;
    if (this.bytes >= max) return this.stop();
    this.context.counters.sizeProbes++;
    this.test(Math.min(max, STEPS.find(step => step > this.bytes) ?? max), now, true);
  }

  private raiseEnded(bytes: number, verdict: SizeTrial['verdict'], now: number): void {
    if (verdict === 'passed') {
      this.setLimits(bytes, this.failedBytes);
      return this.raise(now);
    }
    this.context.counters.sizeProbesLost++;
    this.raiseAt = now + (verdict === 'failed' ? SIZE_RAISE_MS : BLACK_HOLE_PAUSE_MS);
    this.stop();
  }

  private passed(bytes: number, now: number): void {
    this.setLimits(Math.max(this.passedBytes, bytes), this.failedBytes);
    // The limit in use still holds, but the path may have widened.
    if (this.isBelowAssumed && bytes < this.failedBytes) {
      return this.nextSize === undefined ? this.test(this.failedBytes, now) : this.search(now);
    }
    this.setLimits(this.passedBytes, Infinity);
    this.warnedBytes = Infinity;
    this.endCheck(now);
  }

  private failed(bytes: number, now: number): void {
    if (!this.isBelowAssumed) this.context.counters.blackHoles++;
    this.setLimits(bytes <= this.passedBytes ? MIN_DATAGRAM_BYTES : this.passedBytes, bytes);
    this.raiseAt = now + BLACK_HOLE_PAUSE_MS;
    this.search(now);
  }

  /** The next size to try between those that passed and failed. Below the base size, the search is exact. */
  private get nextSize(): number | undefined {
    const { passedBytes, failedBytes } = this;
    if (failedBytes <= NETWORK_DATAGRAM_BYTES) {
      return failedBytes - passedBytes > 1 ? (passedBytes + failedBytes) >> 1 : undefined;
    }
    // After a black hole above the base size, the pause comes first.
    const steps = this.isSameHost ? [...STEPS, LOOPBACK_DATAGRAM_BYTES] : [NETWORK_DATAGRAM_BYTES];
    return steps.find(step => step > passedBytes && step < failedBytes);
  }

  private search(now: number): void {
    const { passedBytes, nextSize } = this;
    if (nextSize !== undefined) return this.test(nextSize, now);
    this.endCheck(now);
    if (passedBytes >= Math.min(NETWORK_DATAGRAM_BYTES, this.warnedBytes)) return;
    this.warnedBytes = passedBytes;
    this.host.narrowed(passedBytes);
  }

  private endCheck(now: number): void {
    this.stop();
    this.checkedAt = now;
  }
}
