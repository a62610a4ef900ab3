import type { NodeId } from '../../../engine/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { Account, MemoryBudget } from '../../messaging/memory-budget.js';
import { Consumer, MEMORY_SHARE, NO_PROGRESS_MS } from '../../delivery/pacing/consumer.js';

/** An emitter is slowed while this many of its events, or their bytes, are unfinished at a member. */
const WINDOW_EVENTS = 1_024;
const WINDOW_BYTES = 4_194_304;

export type ConsumerParts = Pick<MessagingParts, 'messenger' | 'reachability' | 'settings'>;

/** A queue group or a replica, whose events take memory until it reports their outcome. Times are monotonic ms. */
export abstract class WindowedConsumer<Parts extends ConsumerParts> extends Consumer implements Account {
  /** Memory of the unfinished events. */
  bytes = 0;
  /** When an event last ended, or the first one after a pause was emitted. */
  progressAt = 0;

  constructor(
    protected readonly parts: Parts,
    private readonly budget: MemoryBudget,
  ) {
    super();
  }

  get pending(): number {
    return this.bytes;
  }

  get isMemoryShort(): boolean {
    const { maxBytes } = this.parts.messenger;
    return this.pending > MEMORY_SHARE * maxBytes && !this.budget.admits(this, maxBytes / 2);
  }

  /** Call for the first event after a pause. */
  resume(now: number): void {
    this.progressAt = now;
    this.raisedLimit = 0;
  }

  /** While memory is short, any unfinished event fills the window. */
  protected fillsWindow(events: number, bytes: number): boolean {
    return events >= WINDOW_EVENTS || bytes >= WINDOW_BYTES || this.isMemoryShort;
  }

  /** While memory is short, a consumer that only pauses gets more time, or a loop of emits would lose events. */
  protected isStuck(now: number): boolean {
    const idleMs = now - this.progressAt;
    return idleMs >= this.parts.settings.requestTimeoutMs || (idleMs >= NO_PROGRESS_MS && !this.isMemoryShort);
  }

  protected isWorthWaitingFor(member: NodeId): boolean {
    return this.isMemoryShort || this.parts.reachability.pathOf(member) === 'responsive';
  }
}
