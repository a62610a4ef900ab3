import { BroadcastEvent, type HandlerLoad, Timer } from '../../engine/index.js';
import { countWaitingForCaller } from '../backlog/handler-backlog.js';
import type { Topic } from '../delivery/log/topic.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import { Consumer } from '../delivery/pacing/consumer.js';
import type { Pacer } from '../delivery/pacing/pacer.js';
import type { ServiceSender } from '../groups/services/service-sender.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';

/** The interval at which the backlog is read while it lasts, ms. */
const READ_MS = 20;

/** Passes this node's events to its own handlers. Those that wait slow its emits, as the backlog of any listener does. */
export class OwnBacklog extends Consumer {
  /** The events that reach the handlers at the end of the turn. */
  private inTransit = 0;
  private lastSequence = 0;
  /** Undefined until the handlers fall behind, and once they have caught up. */
  private load: HandlerLoad | undefined;
  private readonly timer = new Timer(() => this.follow());

  constructor(
    private readonly parts: Pick<DeliveryParts, 'handlerLoad' | 'listenerBacklogs' | 'messenger' | 'scheduler'>,
    private readonly pacer: Pacer,
    private readonly replicas: ServiceSender,
  ) {
    super();
  }

  get pending(): number {
    return (this.load?.waiting ?? 0) + this.inTransit;
  }

  get isMemoryShort(): boolean {
    return this.load?.isFull === true;
  }

  /** Copies the payload. */
  deliver(payload: Uint8Array, sequence: number): void {
    const { self } = this.parts.messenger;
    // Gossiped events that are still queued all have the same sequence so far, but the application needs ascending ones.
    this.lastSequence = Math.max(this.lastSequence + 1, sequence);
    // `Buffer.slice()` would share memory, which the caller may change.
    const event = new BroadcastEvent(self, this.lastSequence, 0, self.id, new Uint8Array(payload), 0, payload.length);
    this.inTransit++;
    this.replicas.afterOwnEvents(() => {
      this.inTransit--;
      this.parts.listenerBacklogs.deliver(APPLICATION_LANE, event);
    });
  }

  /** Call when the handlers have fallen behind, and when their last event starts. Follows them in between. */
  follow(): void {
    const { scheduler, messenger } = this.parts;
    const load = this.parts.handlerLoad(messenger.self.id);
    const hasBacklog = load !== undefined && (load.waiting > 0 || load.room < Infinity);
    this.load = hasBacklog ? load : undefined;
    this.pacer.update(this, scheduler.now());
    if (this.load !== undefined) scheduler.after(this.timer, READ_MS);
  }

  /** Returns a promise if the emit of an event that is in transit should wait. */
  check(topic: Topic, now: number): Promise<void> | undefined {
    if (this.load === undefined) return undefined;
    // The events of the last turn have arrived since.
    if (this.inTransit === 1) this.follow();
    // A handler that holds up the backlog would wait for itself. Before events are lost, it must hold up most of them.
    if (countWaitingForCaller() > (this.isMemoryShort ? this.pending / 2 : 0)) return undefined;
    return this.pacer.check(topic, [this], 0, now);
  }

  isBehind(share: number): boolean {
    const { load } = this;
    // Events in transit alone hold no emit: on a virtual network that stands still, they never arrive.
    if (load === undefined || load.waiting === 0) return false;
    return this.isMemoryShort || this.pending > share * (load.waiting + load.room);
  }

  /** Handlers that are stuck set no limit, so they are never behind. */
  setsPace(): boolean {
    return true;
  }

  override describe(): string {
    return 'this instance';
  }
}
