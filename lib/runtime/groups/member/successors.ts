import { Timer } from '../../../engine/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { HeldEvent } from './held-event.js';

/** The adopted events of one emitter and key: the functions that are called when the last of them has ended. */
export type Predecessor = Set<() => void>;

/**
 * Holds back the events of a key until the ones that this node has adopted have ended. An emitter's successor thus
 * cannot overtake what the emitter has handed over. Its owner is not told that such an event waits, or it might move it
 * to another member.
 */
export class Successors {
  /** For each event, the function that ends its wait. */
  private readonly waiting = new Map<HeldEvent, () => void>();
  private readonly due = new Set<HeldEvent>();
  private bytes = 0;
  /** A predecessor ends in the middle of its owner's work, where no handler should run. */
  private readonly timer = new Timer(() => this.startDue());

  constructor(
    private readonly parts: Pick<MessagingParts, 'messenger' | 'scheduler'>,
    private readonly start: (event: HeldEvent) => void,
  ) {}

  get size(): number {
    return this.waiting.size;
  }

  /** Returns false if there is no room. */
  add(event: HeldEvent, predecessors: readonly Predecessor[]): boolean {
    const { length } = event.message.payload;
    if (this.bytes + length > this.parts.messenger.maxBytes) return false;
    event.copyPayload();
    let remaining = predecessors.length;
    const onEnd = (): void => {
      remaining--;
      if (remaining > 0) return;
      this.due.add(event);
      this.parts.scheduler.after(this.timer, 0);
    };
    for (const listeners of predecessors) listeners.add(onEnd);
    this.bytes += length;
    this.waiting.set(event, () => {
      for (const listeners of predecessors) listeners.delete(onEnd);
      this.bytes -= length;
    });
    return true;
  }

  /** Does nothing if the event does not wait here. */
  remove(event: HeldEvent): void {
    if (this.waiting.size === 0) return;
    this.waiting.get(event)?.();
    this.waiting.delete(event);
    this.due.delete(event);
  }

  private startDue(): void {
    for (const event of this.due) {
      this.remove(event);
      this.start(event);
    }
  }
}
