import type { NodeId } from '../../../engine/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { ServiceEntry } from '../../delivery/log/service-entry.js';
import type { Dispatcher } from '../owner/dispatcher.js';
import type { OutgoingEvent } from '../owner/outgoing-event.js';
import type { ServiceSender } from './service-sender.js';

/**
 * Keeps the events for one service in order at each replica. Those for plain handlers leave the log, and those for groups
 * leave the dispatcher. Both enter the same lane of the replica's stream, so each only has to wait until the earlier
 * ones have entered it. Neither waits for an event that the replica has no room for. Times are monotonic ms.
 */
export class ServiceOrder {
  /** The replicas whose next plain event waits for a group's. */
  private readonly heldReplicas = new Set<NodeId>();
  /** The replicas for which a group's event was held. */
  private readonly awaitedReplicas = new Set<NodeId>();
  private isGroupEventHeld = false;
  /** Set while the events for a replica are sent ahead of a request. */
  private requested: NodeId | undefined;

  constructor(
    private readonly parts: Pick<MessagingParts, 'messenger' | 'reachability' | 'scheduler' | 'settings'>,
    private readonly dispatcher: Dispatcher,
    private readonly replicas: ServiceSender,
  ) {}

  holdsPlainEvent({ state, address, sequence }: ServiceEntry, replica: NodeId): boolean {
    const isHeld = state === 'open' && this.hasQueuedBefore(sequence, address.service, replica);
    if (isHeld) this.heldReplicas.add(replica);
    return isHeld;
  }

  /** Call when a listener has reported, which may have let its plain events leave. */
  listenerReported(): void {
    if (!this.isGroupEventHeld) return;
    this.isGroupEventHeld = false;
    this.dispatcher.wake();
  }

  /** A request must not pass the group events that are held for the replica, so they leave now. */
  sendBeforeRequest(replica: NodeId): void {
    if (!this.awaitedReplicas.delete(replica)) return;
    this.requested = replica;
    this.dispatcher.sendAllPending(this.parts.scheduler.now());
    this.requested = undefined;
  }

  /** This and the next method serve the dispatcher's `EventOrder`. */
  holdsGroupEvent(event: OutgoingEvent, member: NodeId, now: number): boolean {
    const { route, sequence, key } = event;
    const { service, timeoutMs = this.parts.settings.requestTimeoutMs } = route.destination;
    if (service === undefined || event.isAdopted) return false;
    // The wait must not end in a timeout.
    if (now - Math.max(event.waitingSince, route.progressAt) >= timeoutMs / 2) return false;
    // A key has only one member, and must not hold up the others while that one is silent.
    if (key !== undefined && this.parts.reachability.pathOf(member) !== 'responsive') return false;
    if (member === this.requested) {
      this.replicas.transmitBefore(sequence, member, now);
      return false;
    }
    const isHeld = this.hasQueuedBefore(sequence, service, member) || this.hasPlainBefore(sequence, member, now);
    if (isHeld) this.awaitedReplicas.add(member);
    return isHeld;
  }

  pendingSent(now: number): void {
    for (const id of this.awaitedReplicas)
      if (this.dispatcher.isEmpty || !this.parts.messenger.isLive(id)) this.awaitedReplicas.delete(id);
    if (this.heldReplicas.size === 0) return;
    const held = [...this.heldReplicas];
    this.heldReplicas.clear();
    for (const replica of held) this.replicas.transmitTo(replica, now);
  }

  private hasPlainBefore(sequence: number, replica: NodeId, now: number): boolean {
    if (this.heldReplicas.delete(replica)) this.replicas.transmitTo(replica, now);
    const hasPlain = this.replicas.isAboutToSendBefore(sequence, replica);
    this.isGroupEventHeld ||= hasPlain;
    return hasPlain;
  }

  /** Whether the dispatcher has an earlier event for the service that the replica may be about to get. */
  private hasQueuedBefore(sequence: number, service: string, replica: NodeId): boolean {
    const { reachability } = this.parts;
    if (this.dispatcher.isEmpty || reachability.pathOf(replica) === 'cut') return false;
    for (const route of this.dispatcher.routes()) {
      const { query, destination, hasLimits } = route;
      const first = route.peek()!;
      if (destination.service !== service || hasLimits || first.sequence >= sequence || first.isAdopted) continue;
      const mayBeChosen =
        query.member === undefined
          ? !reachability.isDraining(replica) && route.hasCandidate(replica)
          : query.member === replica;
      if (mayBeChosen) return true;
    }
    return false;
  }
}
