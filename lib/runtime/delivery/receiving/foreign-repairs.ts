import type { Inbox } from './inbox.js';

/** Keeps a repair from another service, which leaves out this service's events, from skipping one in silence. */
export class ForeignRepairs {
  /** The last event for this node's service that is known to exist. */
  private expected = 0;
  /** What had arrived before the first such repair. */
  private receivedBefore = Infinity;

  constructor(private readonly inbox: Pick<Inbox, 'received' | 'reportMissed'>) {}

  /** Returns whether to take a repair. It is refused while an event for this service is known to be missing. */
  admit(): boolean {
    const { received } = this.inbox;
    if (this.expected > received) return false;
    this.receivedBefore = Math.min(this.receivedBefore, received);
    return true;
  }

  /** The event with this sequence is for this node's service. */
  expect(sequence: number): void {
    if (sequence <= this.expected) return;
    this.expected = sequence;
    if (sequence <= this.receivedBefore) return;
    // A repair has skipped this event, so it can no longer be delivered in order.
    this.receivedBefore = Infinity;
    this.inbox.reportMissed('lost');
  }
}
