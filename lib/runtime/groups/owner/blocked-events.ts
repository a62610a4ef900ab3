import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { MemoryBudget } from '../../messaging/memory-budget.js';
import { WindowedConsumer, type ConsumerParts } from '../base/windowed-consumer.js';

interface Route {
  readonly hasMember: boolean;
  readonly hasResponsiveMember: boolean;
  describe(): string;
  isBlockedBy(callers: number): boolean;
}

type BlockedEventsParts = Pick<MessagingParts, 'scheduler'> & ConsumerParts;

/**
 * The events of a route that wait for an earlier one of their key. They have a window of their own, so that a slow key
 * delays no emit of another key. Times are monotonic ms.
 */
export class BlockedEvents extends WindowedConsumer<BlockedEventsParts> {
  size = 0;

  constructor(
    private readonly route: Route,
    parts: BlockedEventsParts,
    budget: MemoryBudget,
  ) {
    super(parts, budget);
  }

  add(bytes: number): void {
    if (this.size === 0) this.resume(this.parts.scheduler.now());
    this.size++;
    this.bytes += bytes;
  }

  remove(bytes: number): void {
    this.size--;
    this.bytes -= bytes;
  }

  /** Whether a key with so many blocked events and bytes holds its share of the window, which all keys divide equally. */
  isShareFull(events: number, bytes: number, keys: number): boolean {
    return this.isMemoryShort ? bytes * keys >= this.bytes : this.fillsWindow(events * keys, bytes * keys);
  }

  isBehind(): boolean {
    return this.size > 0 && this.fillsWindow(this.size, this.bytes);
  }

  setsPace(now: number): boolean {
    return !this.isStuck(now) && (this.isMemoryShort ? this.route.hasMember : this.route.hasResponsiveMember);
  }

  override describe(): string {
    return this.route.describe();
  }

  override isBlockedBy(callers: number): boolean {
    return this.route.isBlockedBy(callers);
  }
}
