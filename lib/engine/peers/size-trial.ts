import { PATH_TOKEN_BYTES } from '../wire/link-frames.js';

/** A trial is abandoned after this many rounds without any answer: an outage says nothing about size. */
const MAX_SILENT_ROUNDS = 12;

/** After this many, a round has only the small probe. The path may be full, and the large one would teach nothing. */
const LARGE_SILENT_ROUNDS = 2;

const SMALL_PROBE_BYTES = 48;

/** A padded path challenge to send. */
export interface Probe {
  readonly bytes: number;
  readonly token: Uint8Array;
}

/** The test of one datagram size. Each round pairs its probe with a small one, which tells a limit from an outage. */
export class SizeTrial {
  private readonly large: Probe;
  private readonly small: Probe;
  private readonly due: Probe[] = [];
  private hasPassed = false;
  private smallAnswers = 0;
  private rounds = 0;
  private silentRounds = 0;
  /** Whether the last round had only the small probe, whose answer then says nothing about the size. */
  private isWaiting = false;

  /**
   * @param number tells this trial's answers from those of the peer's earlier ones.
   * @param maxLost answers to the small probe after which the size has failed.
   * @param isOnce whether the large probe is sent in the first round only.
   * @param isRaise whether the size is above the one in use.
   */
  constructor(
    readonly bytes: number,
    number: number,
    private readonly maxLost: number,
    private readonly isOnce: boolean,
    readonly isRaise: boolean,
  ) {
    this.large = probeOf(bytes, 2 * number + 1);
    this.small = probeOf(SMALL_PROBE_BYTES, 2 * number + 2);
  }

  /** Undefined while another round is needed. */
  get verdict(): 'passed' | 'failed' | 'outage' | undefined {
    if (this.hasPassed) return 'passed';
    if (this.smallAnswers >= this.maxLost) return 'failed';
    return this.silentRounds >= MAX_SILENT_ROUNDS ? 'outage' : undefined;
  }

  get hasProbe(): boolean {
    return this.due.length > 0;
  }

  beginRound(): void {
    this.silentRounds++;
    if (this.hasProbe) return;
    this.isWaiting = this.silentRounds > LARGE_SILENT_ROUNDS && !this.isOnce;
    if (this.rounds === 0 || !(this.isOnce || this.isWaiting)) this.due.push(this.large);
    this.rounds++;
    this.due.push(this.small);
  }

  nextProbe(): Probe | undefined {
    return this.due.shift();
  }

  answered(token: Uint8Array): boolean {
    if (isAnswer(token, this.large)) this.hasPassed = true;
    else if (isAnswer(token, this.small)) this.smallAnswers += Number(!this.isWaiting);
    else return false;
    this.silentRounds = 0;
    return true;
  }
}

/** Tokens need not be random: the answer is authenticated, and validates no address. */
function probeOf(bytes: number, number: number): Probe {
  const token = new Uint8Array(PATH_TOKEN_BYTES);
  new DataView(token.buffer).setUint32(0, number);
  return { bytes, token };
}

function isAnswer(token: Uint8Array, probe: Probe): boolean {
  return token.every((byte, i) => byte === probe.token[i]);
}
