/** Segments sampled per busy stream for choosing eager peers. Fewer are noisy; more react slowly. */
export const TIMED_SEGMENTS = 16;

/** Min time between samples, ms, so that they span about a third of a second even on a fast stream. */
export const TIMING_PAUSE_MS = 20;

/** Arrival times kept for comparison with IHAVEs, which come up to a round trip later. */
export const REMEMBERED_ARRIVALS = 64;

/** Smoothing gain for a pruned link's lead and lag: about the last eight IHAVEs count. */
const SMOOTHING = 1 / 8;

/** IHAVEs needed to rate a link. Fewer are noisy; more react slowly. */
export const MIN_COMPARISONS = 6;

/** First-arrival times of a busy stream's recent segments, and the slots of those sampled per link. */
export class ArrivalTimes {
  private readonly sequences = new Float64Array(REMEMBERED_ARRIVALS);
  private readonly arrivals = new Float64Array(REMEMBERED_ARRIVALS);
  private readonly timed = new Float64Array(TIMED_SEGMENTS);
  private readonly openedAt = new Float64Array(TIMED_SEGMENTS).fill(NaN);
  private lastOpenedAt = -Infinity;
  /** How many segments were timed so far. */
  opened = 0;

  /** The first copy of a segment came. Returns its slot when it is timed from now on, else -1. */
  first(sequence: number, links: ReadonlyMap<unknown, { times: Float64Array | undefined }>, now: number): number {
    const position = sequence % REMEMBERED_ARRIVALS;
    this.sequences[position] = sequence;
    this.arrivals[position] = now;
    if (now - this.lastOpenedAt < TIMING_PAUSE_MS) return -1;
    this.lastOpenedAt = now;
    const slot = this.opened++ % TIMED_SEGMENTS;
    this.timed[slot] = sequence;
    this.openedAt[slot] = now;
    for (const link of links.values()) if (link.times !== undefined) link.times[slot] = NaN;
    return slot;
  }

  /** When the first copy came; undefined if it has not, or too long ago. */
  arrivalOf(sequence: number): number | undefined {
    const position = sequence % REMEMBERED_ARRIVALS;
    return this.sequences[position] === sequence ? this.arrivals[position] : undefined;
  }

  /** The slot of a timed segment, or -1. */
  slotOf(sequence: number): number {
    return this.timed.indexOf(sequence);
  }

  /** Slots at least `ageMs` old, for which no more copies are expected. */
  settledSlots(ageMs: number, now: number): number[] {
    return [...this.openedAt.keys()].filter(slot => now - this.openedAt[slot]! >= ageMs);
  }
}

/** Estimates from IHAVEs how a pruned link compares with the eager ones. */
export class Comparison {
  /** Smoothed time that the link would have saved, ms; never negative. */
  leadMs = 0;
  /** Smoothed lag behind the first copy, ms; undefined before the first IHAVE. */
  behindMs: number | undefined;
  /** Mean deviation of that, ms. */
  deviationMs = 0;
  count = 0;

  /** Adds a lag sample, ms; negative if the peer was ahead. */
  add(behindMs: number): void {
    this.count++;
    this.leadMs += SMOOTHING * (Math.max(0, -behindMs) - this.leadMs);
    if (this.behindMs === undefined) this.behindMs = behindMs;
    const error = behindMs - this.behindMs;
    this.behindMs += SMOOTHING * error;
    this.deviationMs += SMOOTHING * (Math.abs(error) - this.deviationMs);
  }

  /** Call on a graft, so that the link needs new samples after its next prune. */
  restart(): void {
    this.leadMs = 0;
    this.count = 0;
  }
}
