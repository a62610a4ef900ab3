import { cutText, hideSecrets } from '../../../shared/index.js';
import { LATENCY_BOUNDS_MS, type PatternStatistics } from './statistics-types.js';

/** Events of one pattern are timed about once per this many ms, and at least every `MAX_STRIDE`th. */
const SAMPLE_MS = 10;

/** A prime, so that no regular mix of quick and slow events hides one sort. */
const MAX_STRIDE = 127;

/** Limits the events that go untimed after a short burst. */
const STRIDE_GROWTH = 12;

/** A handler is stuck once it has run for this many ms, and for so many times the mean of its pattern. */
const HANDLER_STUCK_MS = 10_000;
const STUCK_RATIO = 10;

/** The last error's name and message are cut to so many characters. */
const MAX_NAME_LENGTH = 100;
const MAX_MESSAGE_LENGTH = 300;

export type LastError = NonNullable<PatternStatistics['lastError']>;

export type MeterLabels = Pick<PatternStatistics, 'kind' | 'direction' | 'pattern' | 'queue' | 'wildcards' | 'to'>;

export interface Clock {
  now(): number;
}

/** The figures of one pattern in one direction. */
export class Meter {
  count = 0;
  errors = 0;
  open = 0;
  backlog = 0;
  broadcasts = 0;
  unhandled = 0;
  /** Set for a request handler with a `concurrency`. */
  slots: { countStuck(now: number): number } | undefined;
  /** The timed handlers that still run, oldest first. */
  private runs: Set<{ readonly startedAt: number }> | undefined;
  private buckets: number[] | undefined;
  private sumMs = 0;
  private untimed = 0;
  private stride = 1;
  private sampledAt = -Infinity;
  private lastError: (Omit<LastError, 'ageMs'> & { readonly at: number }) | undefined;

  constructor(
    readonly labels: MeterLabels,
    private readonly clock: Clock,
  ) {}

  /** Counts a request at its first reply, or at its end if it had none. */
  countRequest(startedAt: number): void {
    this.count++;
    this.observe(this.clock.now() - startedAt, 1);
  }

  /** Counts an event that was emitted for everyone who handles it. */
  countBroadcast(): void {
    this.count++;
    this.broadcasts++;
  }

  /** Keeps the error for the statistics. Counting it is up to the caller. */
  recordError({ name, message }: Pick<LastError, 'name' | 'message'>, eventId?: string): void {
    this.lastError = {
      name: excerptOf(name, MAX_NAME_LENGTH),
      message: excerptOf(message, MAX_MESSAGE_LENGTH),
      ...(eventId !== undefined && { eventId }),
      at: this.clock.now(),
    };
  }

  readLastError(): LastError | undefined {
    if (this.lastError === undefined) return undefined;
    const { at, ...error } = this.lastError;
    return { ...error, ageMs: Math.round(this.clock.now() - at) };
  }

  /** As {@link sample}, but always times the event, so that a single stuck handler shows. */
  time(): () => void {
    this.untimed++;
    return this.startSample();
  }

  /** Returns a function to call when the event's handler has ended, if this event is to be timed. Most are not. */
  sample(): (() => void) | undefined {
    this.untimed++;
    return this.untimed < this.stride ? undefined : this.startSample();
  }

  read(): PatternStatistics {
    // The end of a burst must not leave a slow trickle untimed.
    this.stride = 1;
    const { labels, count, errors, open, backlog, buckets, sumMs, broadcasts, unhandled } = this;
    const stuck = this.slots?.countStuck(this.clock.now()) ?? this.countRunningFor(this.stuckAfterMs);
    return {
      ...labels,
      count,
      errors,
      open,
      backlog,
      ...(buckets && { latency: { buckets: [...buckets], sumMs } }),
      ...(stuck > 0 && { stuck }),
      ...(labels.kind === 'event' && labels.direction === 'sent' && { broadcasts }),
      ...(unhandled > 0 && { unhandled }),
    };
  }

  /** How long an event handler may run until it counts as stuck, ms. */
  get stuckAfterMs(): number {
    const timed = this.buckets?.reduce((total, count) => total + count) ?? 1;
    return stuckAfter(this.sumMs / timed);
  }

  /** The timed handlers that have run for this long or longer. */
  countRunningFor(ms: number): number {
    const startedBy = this.clock.now() - ms;
    return [...(this.runs ?? [])].filter(({ startedAt }) => startedAt <= startedBy).length;
  }

  /** The sample also stands for the untimed events before it. */
  private startSample(): () => void {
    const now = this.clock.now();
    const weight = this.untimed;
    this.stride = Math.ceil(
      Math.min(MAX_STRIDE, STRIDE_GROWTH * weight, (weight * SAMPLE_MS) / (now - this.sampledAt)),
    );
    this.sampledAt = now;
    this.untimed = 0;
    const run = { startedAt: now };
    this.runs ??= new Set();
    const { runs } = this;
    runs.add(run);
    return () => {
      runs.delete(run);
      this.observe(this.clock.now() - now, weight);
    };
  }

  private observe(ms: number, weight: number): void {
    let index = 0;
    while (index < LATENCY_BOUNDS_MS.length && ms > LATENCY_BOUNDS_MS[index]!) index++;
    this.buckets ??= [0, ...LATENCY_BOUNDS_MS.map(() => 0)];
    this.buckets[index]! += weight;
    this.sumMs += weight * ms;
  }
}

/** How long a handler with this mean duration may run until it counts as stuck, ms. */
export function stuckAfter(meanMs: number): number {
  return Math.max(HANDLER_STUCK_MS, STUCK_RATIO * meanMs);
}

/** A program may have set an error's name or message to anything. */
function excerptOf(text: unknown, maxLength: number): string {
  if (typeof text !== 'string') return '';
  // Twice the length, so that a secret at the cut is still recognised.
  const safe = hideSecrets(cutText(text, 2 * maxLength));
  const start = cutText(safe, maxLength);
  const isWhole = start === safe && text.length <= 2 * maxLength;
  // A copy, because a sliced string would keep its whole parent in memory.
  return Buffer.from(isWhole ? start : `${start}…`).toString();
}
