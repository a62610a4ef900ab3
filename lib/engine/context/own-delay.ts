import type { NodeId } from '../base/node-id.js';
import { AnswerTime } from './answer-time.js';
import { OVERLOAD_MS } from './overload.js';

/** The weight of a timer in the mean lateness, and the most that one counts, ms. A single stall must not starve a node. */
const LATENESS_GAIN = 1 / 16;
const MAX_LATENESS_MS = 250;

const STALL_DECAY = 7 / 8;

/**
 * A node with unread input keeps reading. After a gap of this many ms, and of so many late timers, it was idle, frozen or
 * cut off instead.
 */
const INPUT_GAP_MS = 2_000;
const INPUT_GAP_TIMERS = 32;

/** Near its limit, a node is starved now and then. Its shortage ends after this long without that, ms. */
const SHORTAGE_MS = 5_000;

/** A node is swamped once an answer may take this long, ms. */
const SWAMPED_MS = 1_500;

/** Its input is overdue once an answer may take this long, ms. */
export const OVERDUE_INPUT_MS = 10_000;

/** What a node announces for a while after it has caught up, ms. */
export const CAUGHT_UP_MS = 1_000;

/** So much silence is excused at most, ms. The excuse fades slowly, because other members may need longer to work off their input. */
export const MAX_EXCUSED_MS = 120_000;
const EXCUSE_HALF_LIFE_MS = 4_000;

/** A few notices can keep a link or a CPU full, so pressure is remembered for this long, ms. */
export const CALM_MS = 60_000;

/** Measures how late this node's timers fire, and how long its input waits. `Pressure` draws the conclusions. Times are monotonic ms. */
export class OwnDelay {
  /** When a timer last found the node starved. */
  starvedAt = -Infinity;
  /** When the node became swamped. A relapse right after its peers have stopped holding back is no new beginning. */
  swampedSince = 0;
  swampedAt = -Infinity;
  overdueAt = -Infinity;
  /** The excuse at `swampedAt`, from which it fades, ms. */
  private peakMs = 0;
  /** When a packet of any peer was last read. */
  private heardAt = -Infinity;
  /** When the last gap in the input has ended. */
  private listeningSince = -Infinity;
  private meanLatenessMs = 0;
  /** How late timers have lately been at most, ms. */
  private stallMs = 0;
  /** Set during a shortage of CPU. */
  private answers: AnswerTime | undefined;

  /** @param onStarved called for each timer that finds the node starved. */
  constructor(private readonly onStarved: () => void) {}

  /** Whether the process waits for the CPU all the time. Other members on its machine then answer late too. */
  get isStarved(): boolean {
    return this.meanLatenessMs >= OVERLOAD_MS;
  }

  /** What this node announces: how many seconds its answers may take. 0 unless it is swamped, or has just been. */
  get seconds(): number {
    const { answers } = this;
    if (answers === undefined) return 0;
    const ms = this.isStarved && answers.hasUnreadInput ? answers.timeoutMs : 0;
    if (ms >= SWAMPED_MS) return Math.ceil(Math.min(MAX_EXCUSED_MS, ms) / 1_000);
    // It may have caught up only because its peers hold back, so they go on for as long as it has been swamped.
    return this.heardAt - this.swampedAt < this.holdMs ? CAUGHT_UP_MS / 1_000 : 0;
  }

  /** How long an answer may take, from whichever member. Undefined unless the node has lately been starved. */
  get answerMs(): number | undefined {
    // A frame and its answer each wait for a turn at both ends.
    return this.answers && Math.max(this.answers.timeoutMs, 4 * this.meanLatenessMs);
  }

  /** How much of any member's silence this node's unread input may explain. */
  excuseMs(now: number): number {
    if (now - this.swampedAt >= CALM_MS) return 0;
    const ms = this.peakMs * 2 ** ((this.swampedAt - now) / EXCUSE_HALF_LIFE_MS);
    return ms < SWAMPED_MS / 2 ? 0 : ms;
  }

  /**
   * Records a timer's lateness.
   * @param unreadMs how long the host has then read its socket, if it has not emptied it.
   */
  woke(lateMs: number, unreadMs: number, now: number): void {
    this.recordLateness(lateMs, now);
    if (unreadMs === 0) return;
    this.recordLateness(unreadMs, now);
    this.answers?.recordUnread(unreadMs);
  }

  /** Call for each packet of a peer, before its frames. */
  recordInput(now: number): void {
    const gapMs = now - this.heardAt;
    this.heardAt = now;
    if (gapMs < this.maxGapMs) {
      // After a stall, input is read before a timer can report that stall.
      this.stallMs = Math.max(this.stallMs, gapMs);
    } else if (gapMs >= 1_000 * this.seconds) {
      this.listeningSince = now;
      this.answers &&= new AnswerTime(now);
    }
  }

  /** @param pathMs the round trip without waits. */
  recordAnswer(sentAt: number, pathMs: number, now: number): void {
    this.answers?.recordAnswer(sentAt, Math.max(0, now - sentAt - pathMs), this.stallMs);
    this.raisePeak();
  }

  recordTimeout(id: NodeId, sentAt: number): void {
    this.answers?.recordTimeout(id, sentAt, this.heardAt);
    this.raisePeak();
  }

  private get holdMs(): number {
    return Math.min(CALM_MS, this.swampedAt - this.swampedSince);
  }

  private get maxGapMs(): number {
    return Math.max(INPUT_GAP_MS, INPUT_GAP_TIMERS * this.meanLatenessMs);
  }

  private recordLateness(lateMs: number, now: number): void {
    const countedMs = Math.min(MAX_LATENESS_MS, Math.max(0, lateMs));
    this.meanLatenessMs += LATENESS_GAIN * (countedMs - this.meanLatenessMs);
    if (this.isStarved) {
      this.onStarved();
      this.starvedAt = now;
      this.answers ??= new AnswerTime(this.listeningSince);
      if (now - lateMs - this.heardAt >= this.maxGapMs) this.answers = new AnswerTime(now - lateMs);
    } else if (now - this.starvedAt >= SHORTAGE_MS) {
      this.answers = undefined;
    }
    this.stallMs = Math.max(lateMs, STALL_DECAY * this.stallMs);
    this.raisePeak();
  }

  private raisePeak(): void {
    const { answers, heardAt } = this;
    if (!answers?.hasUnreadInput) return;
    const { timeoutMs } = answers;
    if (timeoutMs >= OVERDUE_INPUT_MS) this.overdueAt = heardAt;
    // A node that hears nobody has no unread input, so its excuse fades.
    if (timeoutMs < Math.max(SWAMPED_MS, this.excuseMs(heardAt))) return;
    if (heardAt - this.swampedAt >= this.holdMs + SHORTAGE_MS) this.swampedSince = heardAt;
    this.peakMs = Math.min(MAX_EXCUSED_MS, timeoutMs);
    this.swampedAt = heardAt;
  }
}
