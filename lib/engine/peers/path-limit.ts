import { NETWORK_DATAGRAM_BYTES } from '../base/limits.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';

/**
 * Datagrams up to this size are assumed to pass any path that carried a handshake, bytes. Must fit a member page; a
 * higher value keeps bursts off narrower paths.
 */
export const MIN_DATAGRAM_BYTES = 512;

/** Signs of loss among larger datagrams that start a check. A single loss should not cost a probe. */
export const LIMIT_SUSPICIONS = 3;

/** A size fails when this many small probes were answered and none of that size. A wrong result only costs speed. */
export const LIMIT_PROBES = 4;

/**
 * Replaces `LIMIT_PROBES` for sizes that single frames need, where a wrong result drops frames and logs a false
 * warning. At 30 % loss each way, that happens once in 10 million checks.
 */
export const NARROW_LIMIT_PROBES = 24;

/** Min time between checks of one size, ms. Trades probes on lossy paths against noticing a changed path. */
export const LIMIT_RECHECK_MS = 5_000;

/** A round of probes lasts one round trip plus this, ms. */
const ROUND_SLACK_MS = 25;

/** A check is abandoned after this many rounds without any answer: an outage says nothing about size. */
const MAX_SILENT_ROUNDS = 12;

/** Precision of the search above the network datagram size, bytes. Below it the search is exact. */
const COARSE_STEP_BYTES = 256;

const SMALL_PROBE_BYTES = 48;

/** `control`: nothing else. `repair`: at least one retransmission. */
export type DatagramContent = 'control' | 'data' | 'repair';

export interface PathLimitHost {
  roundTripMs(): number;
  /** `nextProbe` has a probe to send. */
  probeReady(): void;
  /** The path cannot carry every frame: datagrams above `maxBytes` are dropped. */
  narrowed(maxBytes: number): void;
}

/** A padded path challenge to send. */
export interface Probe {
  readonly bytes: number;
  readonly token: Uint8Array;
}

/** The test of one size. */
interface Trial {
  readonly large: Probe;
  readonly small: Probe;
  hasPassed: boolean;
  smallAnswers: number;
  silentRounds: number;
}

/**
 * Detects a path that drops datagram sizes we use without proof, and finds the largest size that passes. Every probe
 * is paired with a small one, which tells a size limit from an outage.
 */
export class PathLimit {
  /** Largest datagram to fill, bytes. Infinity until a size fails. */
  maxBytes = Infinity;
  /** Smallest size known to fail, bytes. */
  failedBytes = Infinity;
  private passedBytes = MIN_DATAGRAM_BYTES;
  private warnedBytes = Infinity;
  private checkedAt = -Infinity;
  /** Since the last check: the largest datagram sent, and the signs of loss. */
  private largestSent = 0;
  private suspicions = 0;
  private sentSinceReport = 0;
  private missingAtReport = 0;
  private trial: Trial | undefined;
  private probeCount = 0;
  private readonly due: Probe[] = [];
  private readonly timer = new Timer(now => this.tick(now));

  constructor(
    private readonly context: Pick<EngineContext, 'timers' | 'counters' | 'overload'>,
    private readonly host: PathLimitHost,
  ) {}

  get isChecking(): boolean {
    return this.trial !== undefined;
  }

  /** Forgets the path and stops probing. */
  reset(): void {
    this.endCheck(-Infinity);
    this.maxBytes = this.failedBytes = this.warnedBytes = Infinity;
    this.passedBytes = MIN_DATAGRAM_BYTES;
  }

  /** Records a datagram. A repair is a sign of loss. So is control of an untested size, whose loss no report shows. */
  sent(bytes: number, content: DatagramContent, now: number): void {
    if (bytes > MIN_DATAGRAM_BYTES) {
      this.sentSinceReport++;
      if (bytes > this.largestSent) this.largestSent = bytes;
    }
    // Probing as a precaution would add to the load of a node that is behind, as all are in a mass start.
    const isUntested = content === 'control' && bytes > this.passedBytes && !this.context.overload.isBehind(now);
    if (content === 'repair' || isUntested) this.suspect(1, now);
  }

  /** Records a receiver report. @param missing datagrams of the session that have not arrived. */
  reported(missing: number, now: number): void {
    const sent = this.sentSinceReport;
    if (sent > 0 && missing - this.missingAtReport >= sent) this.suspect(sent, now);
    this.sentSinceReport = 0;
    this.missingAtReport = missing;
  }

  /** A larger datagram would have been of use: tests now and then whether the limit still holds. */
  reached(now: number): void {
    if (this.failedBytes === Infinity || this.trial !== undefined || now - this.checkedAt < LIMIT_RECHECK_MS) return;
    this.test(this.suspicions >= LIMIT_SUSPICIONS ? this.maxBytes : this.failedBytes, now);
  }

  nextProbe(): Probe | undefined {
    if (this.due.length === 0) return undefined;
    if (this.due.length > 1) this.host.probeReady();
    return this.due.shift();
  }

  /** Returns whether the token answers a probe in flight. */
  answered(token: Uint8Array): boolean {
    const { trial } = this;
    if (trial === undefined) return false;
    if (isAnswer(token, trial.large)) trial.hasPassed = true;
    else if (isAnswer(token, trial.small)) trial.smallAnswers++;
    else return false;
    trial.silentRounds = 0;
    return true;
  }

  /** Records signs of loss. */
  suspect(count: number, now: number): void {
    if (this.largestSent === 0) return;
    this.suspicions += count;
    if (this.suspicions < LIMIT_SUSPICIONS || this.trial !== undefined) return;
    const bytes = Math.min(this.maxBytes, Math.max(this.largestSent, NETWORK_DATAGRAM_BYTES));
    if (bytes > this.passedBytes || now - this.checkedAt >= LIMIT_RECHECK_MS) this.test(bytes, now);
  }

  private test(bytes: number, now: number): void {
    const [large, small] = [this.newProbe(bytes), this.newProbe(SMALL_PROBE_BYTES)];
    this.trial = { large, small, hasPassed: false, smallAnswers: 0, silentRounds: 0 };
    this.context.timers.set(this.timer, now);
  }

  private tick(now: number): void {
    const trial = this.trial!;
    const { bytes } = trial.large;
    const wouldDropFrames = bytes <= NETWORK_DATAGRAM_BYTES && bytes < this.failedBytes;
    if (trial.hasPassed) return this.passed(bytes, now);
    if (trial.smallAnswers >= (wouldDropFrames ? NARROW_LIMIT_PROBES : LIMIT_PROBES)) return this.failed(bytes, now);
    if (trial.silentRounds++ >= MAX_SILENT_ROUNDS) return this.endCheck(now);
    if (this.due.length === 0) this.due.push(trial.large, trial.small);
    this.host.probeReady();
    this.context.timers.set(this.timer, now + ROUND_SLACK_MS + this.host.roundTripMs());
  }

  private passed(bytes: number, now: number): void {
    this.passedBytes = Math.max(this.passedBytes, bytes);
    if (bytes < this.failedBytes && this.failedBytes < Infinity) {
      // The limit in use still holds, but the path may have widened.
      if (this.isSettled) return this.test(this.failedBytes, now);
      return this.search(now);
    }
    this.maxBytes = this.failedBytes = this.warnedBytes = Infinity;
    this.endCheck(now);
  }

  private failed(bytes: number, now: number): void {
    if (this.failedBytes === Infinity) this.context.counters.blackHoles++;
    if (bytes <= this.passedBytes) this.passedBytes = MIN_DATAGRAM_BYTES;
    this.failedBytes = bytes;
    this.search(now);
  }

  private get isSettled(): boolean {
    const { passedBytes, failedBytes } = this;
    return failedBytes - passedBytes <= (passedBytes >= NETWORK_DATAGRAM_BYTES ? COARSE_STEP_BYTES : 1);
  }

  /** Falls back to what has passed, and bisects from there, the network datagram size first. */
  private search(now: number): void {
    const { passedBytes, failedBytes } = this;
    const isNarrow = passedBytes < NETWORK_DATAGRAM_BYTES;
    this.maxBytes = passedBytes;
    if (isNarrow && failedBytes > NETWORK_DATAGRAM_BYTES) return this.test(NETWORK_DATAGRAM_BYTES, now);
    if (!this.isSettled) return this.test((passedBytes + failedBytes) >> 1, now);
    this.endCheck(now);
    if (!isNarrow || passedBytes >= this.warnedBytes) return;
    this.warnedBytes = passedBytes;
    this.host.narrowed(passedBytes);
  }

  private endCheck(now: number): void {
    this.context.timers.cancel(this.timer);
    this.trial = undefined;
    this.due.length = 0;
    this.checkedAt = now;
    this.suspicions = this.largestSent = 0;
  }

  /** Tokens need not be random: the answer is authenticated, and validates no address. */
  private newProbe(bytes: number): Probe {
    const token = new Uint8Array(8);
    new DataView(token.buffer).setUint32(0, ++this.probeCount);
    return { bytes, token };
  }
}

function isAnswer(token: Uint8Array, probe: Probe): boolean {
  return token.every((byte, i) => byte === probe.token[i]);
}
