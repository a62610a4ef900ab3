import { format, types } from 'node:util';
import type { BroadcastEvent, BroadcastMeta, LostMessage, MissedInfo } from '../../engine/index.js';
import { runInCleanContext } from '../base/async-context.js';
import { isPromise } from '../base/is-promise.js';
import type { GwyhLogger } from '../logging/logger.js';
import type { MemberInfo } from '../members/member-info.js';

export type { BroadcastEvent, BroadcastMeta, LostMessage } from '../../engine/index.js';
export type { MemberInfo } from '../members/member-info.js';

/**
 * Options of `GwyhNode.broadcast()`.
 *
 * @publicApi
 */
export interface BroadcastOptions {
  /** 1 to 8 zones whose nodes handle the message. Other nodes at most relay it. Default: all zones. */
  readonly zones?: readonly string[];
}

/**
 * Called for each received broadcast. The payload may share memory with the transport: copy it before modifying or
 * retaining it.
 *
 * @publicApi
 */
export type BroadcastListener = (payload: Uint8Array, meta: BroadcastMeta) => void;

/** Broadcast listener for transports built on a node. The bytes are valid until it returns. */
export type BroadcastEventListener = (event: BroadcastEvent) => void;

/**
 * A change of a member's state: it joined or recovered (`up`), stopped responding (`suspect`), can be reached by no node
 * (`down`), or shut down gracefully (`left`).
 *
 * @publicApi
 */
export type MemberEventName = 'up' | 'suspect' | 'down' | 'left';

class ListenerList<Listener> {
  /** Copy-on-write, so that dispatch can iterate safely without allocating. */
  all: readonly Listener[] = [];

  add(listener: Listener): () => void {
    this.remove(listener);
    this.all = [...this.all, listener];
    return () => this.remove(listener);
  }

  private remove(listener: Listener): void {
    this.all = this.all.filter(other => other !== listener);
  }
}

/** A node's event listeners. Neither a listener's error nor its async context affects the node or other listeners. */
export class NodeListeners {
  /** How many times a listener threw. */
  errors = 0;
  private readonly broadcast = new ListenerList<BroadcastListener>();
  private readonly broadcastEvent = new ListenerList<BroadcastEventListener>();
  private readonly member = new Map<string, ListenerList<(member: MemberInfo) => void>>();
  private readonly channels = new Map<string, ListenerList<BroadcastListener>>();
  private readonly lost = new ListenerList<(message: LostMessage) => void>();
  private readonly missed = new ListenerList<(info: MissedInfo) => void>();
  private readonly readiness = new ListenerList<(isReady: boolean) => void>();

  constructor(private readonly logger: GwyhLogger) {}

  onBroadcast(listener: BroadcastListener): () => void {
    return this.broadcast.add(listener);
  }

  onBroadcastEvent(listener: BroadcastEventListener): () => void {
    return this.broadcastEvent.add(listener);
  }

  onChannel(zone: string, listener: BroadcastListener): () => void {
    const listeners = this.channels.get(zone) ?? new ListenerList();
    this.channels.set(zone, listeners);
    return listeners.add(listener);
  }

  readonly isChannelOpen = (zone: string): boolean => (this.channels.get(zone)?.all.length ?? 0) > 0;

  onMember(event: MemberEventName | 'tags', listener: (member: MemberInfo) => void): () => void {
    const listeners = this.member.get(event) ?? new ListenerList();
    this.member.set(event, listeners);
    return listeners.add(listener);
  }

  onMessageLost(listener: (message: LostMessage) => void): () => void {
    return this.lost.add(listener);
  }

  onMissed(listener: (info: MissedInfo) => void): () => void {
    return this.missed.add(listener);
  }

  onReadiness(listener: (isReady: boolean) => void): () => void {
    return this.readiness.add(listener);
  }

  hasMemberListeners(event: MemberEventName): boolean {
    return (this.member.get(event)?.all.length ?? 0) > 0;
  }

  emitBroadcast(event: BroadcastEvent): void {
    this.tell(this.broadcastEvent, event);
    if (this.broadcast.all.length > 0) this.tell(this.broadcast, event.payload, event);
    event.release();
  }

  emitChannel(zone: string, event: BroadcastEvent): void {
    this.tell(this.channels.get(zone)!, event.payload, event);
    event.release();
  }

  emitMember(event: MemberEventName | 'tags', member: MemberInfo): void {
    const listeners = this.member.get(event);
    if (listeners !== undefined) this.tell(listeners, member);
  }

  emitMessageLost(message: LostMessage): void {
    this.tell(this.lost, message);
  }

  emitMissed(info: MissedInfo): void {
    this.tell(this.missed, info);
  }

  emitReadiness(isReady: boolean): void {
    this.tell(this.readiness, isReady);
  }

  clear(): void {
    for (const list of [
      this.broadcast,
      this.broadcastEvent,
      ...this.member.values(),
      ...this.channels.values(),
      this.lost,
      this.missed,
      this.readiness,
    ]) {
      list.all = [];
    }
  }

  /** Listeners added during dispatch start with the next event. Removed listeners are not called again. */
  private tell<Told, More>(list: ListenerList<(told: Told, more: More) => void>, told: Told, more?: More): void {
    const listeners = list.all;
    for (let i = 0; i < listeners.length; i++) {
      const listener = listeners[i]!;
      if (list.all !== listeners && !list.all.includes(listener)) continue;
      try {
        this.follow(runInCleanContext(listener, told, more!));
      } catch (error) {
        this.failed(error);
      }
    }
  }

  /** Catches rejections of async listeners, which would otherwise terminate the process. */
  private follow(result: unknown): void {
    if (isPromise(result)) result.then(undefined, error => this.failed(error));
  }

  failed(error: unknown): void {
    this.errors++;
    // Under Jest, errors from Node.js itself belong to another realm.
    const isError = types.isNativeError(error) || error instanceof Error;
    this.logger.error(`A listener threw: ${isError ? error.stack : format('%s', error)}`);
  }
}
