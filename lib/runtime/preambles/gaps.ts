import type { Clock } from '../../shared/index.js';
import type { ReceivedMessages } from './received-messages.js';

/** Delivery repairs or reports a loss sooner than this, ms. A gap that lasts is one of messages that nobody will send. */
const MAX_OPEN_MS = 30_000;

/** Beyond this, the sender's latest gap grows instead. */
const MAX_GAPS_PER_SENDER = 64;

/** Takes the place of a channel's `onMissed` for messages that are only late. A gap is known by its identity. */
export interface GapListener {
  /** The application is about to get a message that has overtaken some of the channel's. Repeated if the gap grows. */
  opened(gap: object): void;
  /** The channel's listeners have got those messages. */
  closed(gap: object): void;
  /** They will never get them. */
  expired(gaps: readonly object[]): void;
}

/** The numbers that a preamble was the first to name. At least one of them is not settled. */
interface PreambleGap {
  readonly first: number;
  last: number;
  readonly openedAt: number;
}

/** A channel's messages that preambles have named, but that are missing. Each gap closes apart from the others. */
export class Gaps {
  /** Oldest first. No list is empty. */
  private readonly bySender = new Map<ReceivedMessages, PreambleGap[]>();
  /** Stands for the gossip that a joining node may lack. No message closes it. */
  private readonly beforeJoin = {};
  private cancelJoinTimer: (() => void) | undefined;
  private cancelTimer: (() => void) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly listener: GapListener,
  ) {}

  /** A preamble has named the sender's messages up to `last`. */
  expect(sender: ReceivedMessages, last: number): void {
    const latest = this.bySender.get(sender)?.at(-1);
    const first = Math.max(sender.settledUpTo, latest?.last ?? 0) + 1;
    if (first > last || sender.areSettled(first, last)) return;
    const gaps = this.bySender.getOrInsert(sender, []);
    const now = this.clock.now();
    if (gaps.length < MAX_GAPS_PER_SENDER) gaps.push({ first, last, openedAt: now });
    else latest!.last = last;
    this.cancelTimer ??= this.clock.schedule(now + MAX_OPEN_MS, () => this.expire());
    this.listener.opened(gaps.at(-1)!);
  }

  expectJoin(): void {
    // No join follows if the event's emitter has left, or is a visitor that the node does not know yet.
    this.cancelJoinTimer ??= this.clock.schedule(this.clock.now() + MAX_OPEN_MS, () => {
      this.cancelJoinTimer = undefined;
      this.listener.expired([this.beforeJoin]);
    });
    this.listener.opened(this.beforeJoin);
  }

  /** Call once the listeners have got the sender's messages from `first` to `last`. */
  closeSettled(sender: ReceivedMessages, first: number, last: number): void {
    if (!this.bySender.has(sender)) return;
    const isAffected = (gap: PreambleGap): boolean =>
      gap.first <= sender.settledUpTo || (gap.first <= last && first <= gap.last);
    const closed = this.take(sender, gap => isAffected(gap) && sender.areSettled(gap.first, gap.last));
    for (const gap of closed) this.listener.closed(gap);
  }

  /** The listener no longer needs the messages of any open gap. */
  settleAll(): void {
    this.settleOpenedBy(Infinity);
    this.cancelJoinTimer?.();
    this.cancelJoinTimer = undefined;
  }

  stop(): void {
    this.cancelTimer?.();
    this.cancelJoinTimer?.();
  }

  private expire(): void {
    const now = this.clock.now();
    // One fault opens many gaps in a row, which are reported together.
    const expired = now >= this.nextExpiry() ? this.settleOpenedBy(now - MAX_OPEN_MS / 2) : [];
    const next = this.nextExpiry();
    this.cancelTimer = next === Infinity ? undefined : this.clock.schedule(next, () => this.expire());
    if (expired.length > 0) this.listener.expired(expired);
  }

  private nextExpiry(): number {
    let oldest = Infinity;
    for (const gaps of this.bySender.values()) oldest = Math.min(oldest, gaps[0]!.openedAt);
    return oldest + MAX_OPEN_MS;
  }

  private settleOpenedBy(time: number): PreambleGap[] {
    return [...this.bySender.keys()].flatMap(sender => {
      const gaps = this.take(sender, ({ openedAt }) => openedAt <= time);
      sender.settleUpTo(gaps.at(-1)?.last ?? 0);
      return gaps;
    });
  }

  private take(sender: ReceivedMessages, matches: (gap: PreambleGap) => boolean): PreambleGap[] {
    const gaps = this.bySender.get(sender)!;
    const taken = gaps.filter(matches);
    for (const gap of taken) gaps.splice(gaps.indexOf(gap), 1);
    if (gaps.length === 0) this.bySender.delete(sender);
    return taken;
  }
}
