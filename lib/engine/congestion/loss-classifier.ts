import { WindowedMinimum } from './windowed-minimum.js';

/**
 * Loss ratio above the background level that indicates a buffer too shallow to show as delay. A higher value overflows
 * such buffers; a lower one slows paths with random loss.
 *
 * Background loss is the minimum over `PATH_LOSS_WINDOW_MS`. A longer window mistakes a degraded path for congestion; a
 * shorter one mistakes congestion for background loss.
 */
export const EXCESS_LOSS = 0.02;
const PATH_LOSS_WINDOW_MS = 15_000;
/** Min sample for a loss ratio, in datagrams and ms. Smaller samples are too noisy. */
const LOSS_SAMPLE = 200;
const LOSS_SAMPLE_MS = 500;
/** Rounds after a queue in which losses may still be those of the queue. */
const CLEAN_ROUNDS = 3;
/** Standard deviations by which losses have to exceed the expected number. */
const LOSS_DEVIATIONS = 5;

/** Datagrams whose fate is known, and how many of them were lost. */
interface SettledDatagrams {
  readonly settled: number;
  readonly lost: number;
}

/** Separates congestion loss from the path's background loss. */
export class LossClassifier {
  private readonly minLossRatio = new WindowedMinimum(PATH_LOSS_WINDOW_MS);
  private cleanRounds = 0;
  /** The sample being collected. */
  private judged = { settled: 0, lost: 0, ms: 0, hasQueue: false };

  /** Background loss ratio; 0 while unknown. */
  get ofPath(): number {
    return this.minLossRatio.value === Infinity ? 0 : this.minLossRatio.value;
  }

  /** Adds a round. Returns true if it completes a sample whose loss exceeds the background level. */
  areExcessive(round: SettledDatagrams & { readonly ms: number }, hasNoQueue: boolean, now: number): boolean {
    const { judged } = this;
    judged.settled += round.settled;
    judged.lost += round.lost;
    judged.ms += round.ms;
    this.cleanRounds = hasNoQueue ? this.cleanRounds + 1 : 0;
    judged.hasQueue ||= this.cleanRounds < CLEAN_ROUNDS;
    if (judged.settled < LOSS_SAMPLE || judged.ms < LOSS_SAMPLE_MS) return false;
    if (!judged.hasQueue) this.minLossRatio.sample(Math.max(0, judged.lost) / judged.settled, now);
    this.judged = { settled: 0, lost: 0, ms: 0, hasQueue: false };
    return lossesExceed(judged, this.ofPath, EXCESS_LOSS);
  }
}

/** Whether the loss ratio significantly exceeds `pathLoss + excess`. */
export function lossesExceed({ settled, lost }: SettledDatagrams, pathLoss: number, excess: number): boolean {
  const expected = (pathLoss + excess) * settled;
  const deviation = Math.sqrt(settled * pathLoss * (1 - pathLoss));
  return lost > expected + LOSS_DEVIATIONS * deviation;
}
