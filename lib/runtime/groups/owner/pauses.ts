import { randomUnit, Timer } from '../../../engine/index.js';
import type { Backoff } from '../../routing/directory/handling.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { OutgoingEvent } from './outgoing-event.js';

/** Holds the events that are `paused`. Times are monotonic ms. */
export class Pauses {
  private readonly timers = new Map<OutgoingEvent, Timer>();

  /** @param onEnd called with an event whose pause is over. */
  constructor(
    private readonly parts: Pick<MessagingParts, 'scheduler' | 'settings'>,
    private readonly onEnd: (event: OutgoingEvent) => void,
  ) {}

  get size(): number {
    return this.timers.size;
  }

  all(): OutgoingEvent[] {
    return [...this.timers.keys()];
  }

  /** Pauses for the `count`th time: for half to one and a half times the usual length, so that events spread out. */
  backOff(event: OutgoingEvent, { initialMs, maxMs }: Backoff, count: number): void {
    const { scheduler, settings } = this.parts;
    const usualMs = Math.min(maxMs, initialMs * 2 ** (count - 1));
    const spreadMs = Math.min(maxMs, 1.5 * usualMs) - usualMs / 2;
    const jitter = randomUnit(bytes => settings.network.random(bytes));
    this.add(event, scheduler.now() + usualMs / 2 + jitter * spreadMs);
  }

  add(event: OutgoingEvent, until: number): void {
    const timer = new Timer(() => {
      this.timers.delete(event);
      this.onEnd(event);
    });
    event.moveTo('paused');
    event.pausedUntil = until;
    this.timers.set(event, timer);
    this.parts.scheduler.at(timer, until);
  }

  remove(event: OutgoingEvent): void {
    this.parts.scheduler.cancel(this.timers.get(event)!);
    this.timers.delete(event);
  }
}
