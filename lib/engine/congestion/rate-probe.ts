import { EXCESS_LOSS, MAX_PATH_LOSS, MIN_LOSSES } from './loss-classifier.js';
import { LossSample } from './loss-sample.js';
import { isEmpty, reorderedIn, type Round } from './round.js';

/** Loss starts no probe below this rate, bytes per ms, at which counting the losses would take many seconds. */
export const MIN_PROBED_RATE = 48;
const MIN_STEP_RATE = MIN_PROBED_RATE / 4;

/** Send rate / bottleneck estimate in the first step, which ends the loss of a single sender at little cost. */
export const TRIMMED_RATIO = 0.9;

/**
 * Log-likelihood ratios that end a step (Wald's sequential test). Loss that stays needs more evidence, because the
 * sender will ignore it from then on.
 */
const FALLEN_EVIDENCE = -3;
const STAYED_EVIDENCE = 5;
/** The test looks for at most this much excess loss. Otherwise a few lucky datagrams would pass for a fall. */
const MAX_TESTED_EXCESS = 0.15;

/**
 * Loss has to stay at half the rate for this many ms times its ratio: 1.5 s for 30 %. Senders that overload a link
 * together see their loss fall only while their probes overlap.
 */
const HALVED_MS = 5_000;

type LossCause = 'unknown' | 'congestion' | 'path';

/** Finds the cause of excess loss by slowing down in two steps. Loss that falls with the rate was congestion. */
export class RateProbe {
  /** What was sent in the current step. */
  readonly sample = new LossSample();
  private step: 'trimmed' | 'halved' = 'trimmed';
  /** The first round of a step reports what was sent before it. */
  private isRoundStale = true;
  /** Datagrams of the sample whose round had a queue. */
  private queued = 0;
  /** Positive if the loss seems to have stayed, and negative if it seems to have fallen. */
  private evidence = 0;

  /** Takes the delivered bytes per ms and the loss ratio before the probe, and the background loss. */
  constructor(
    private readonly deliveredRate: number,
    private loss: number,
    private readonly pathLoss: number,
  ) {}

  /** Bytes per ms. The second step makes up for no background loss, because that estimate may be wrong. */
  get rate(): number {
    const ratio = this.step === 'trimmed' ? TRIMMED_RATIO / (1 - this.pathLoss) : 1 / 2;
    return Math.max(MIN_STEP_RATE, ratio * this.deliveredRate);
  }

  onRound(round: Round): LossCause {
    if (this.isRoundStale) {
      this.isRoundStale = false;
      return 'unknown';
    }
    this.sample.add(round);
    if (!isEmpty(round)) this.queued += round.sent;
    const doubt = this.evidenceOf({ sent: 0, missing: reorderedIn(round) });
    // The cap lets a late fall outweigh the losses before it.
    this.evidence = Math.min(this.evidence, STAYED_EVIDENCE + doubt) + this.evidenceOf(round);
    if (this.evidence <= FALLEN_EVIDENCE - doubt) return 'congestion';
    if (this.evidence < STAYED_EVIDENCE) return 'unknown';
    if (this.step === 'halved') return this.causeOfRemainingLoss();
    this.halve();
    return 'unknown';
  }

  private evidenceOf({ sent, missing }: Pick<Round, 'sent' | 'missing'>): number {
    const fallen = this.pathLoss + EXCESS_LOSS / 2;
    const stayed = Math.min(this.loss, this.pathLoss + MAX_TESTED_EXCESS);
    return missing * Math.log(stayed / fallen) + (sent - missing) * Math.log((1 - stayed) / (1 - fallen));
  }

  private halve(): void {
    this.step = 'halved';
    this.loss = Math.min(this.loss, this.sample.ratio);
    this.sample.clear();
    this.queued = 0;
    this.evidence = 0;
    this.isRoundStale = true;
  }

  private causeOfRemainingLoss(): LossCause {
    const { sent, missing, ratio, ms } = this.sample;
    // Loss beside a queue is an overflow that other flows keep up.
    if (this.queued > sent / 2) return 'congestion';
    if (missing < MIN_LOSSES) return 'unknown';
    if (ratio > MAX_PATH_LOSS) return 'congestion';
    return ms < ratio * HALVED_MS ? 'unknown' : 'path';
  }
}
