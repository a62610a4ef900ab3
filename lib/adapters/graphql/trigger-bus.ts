import { decodeEvent, decodeEventPattern, encodeEvent, type GwyhChannel, type GwyhNode } from '../../index.js';
import { describeThrown } from '../../shared/index.js';
import { ErrorLog } from '../error-log.js';
import { compileGlob } from './glob.js';

export type BusEvent = ReturnType<typeof decodeEvent>;

type Listener = (event: BusEvent) => unknown;

interface Subscription {
  readonly listeners: Set<Listener>;
  readonly matches: ((trigger: string) => boolean) | undefined;
}

/** Carries the events of a node's engines with one key, on one ordered channel. */
export class TriggerBus {
  private readonly channel: GwyhChannel;
  private readonly triggers = new Map<string, Subscription>();
  private readonly patterns = new Map<string, Subscription>();
  /** Set while there are listeners. */
  private stopReceiving: (() => void) | undefined;
  private readonly errors: ErrorLog;

  constructor(
    private readonly node: GwyhNode,
    channelName: string,
  ) {
    this.channel = node.channel(channelName, { ordered: true });
    this.errors = new ErrorLog(node);
  }

  /** @param prepare returns the payload and its metadata. What it throws fails the call. */
  publish(trigger: string, prepare: () => Omit<BusEvent, 'pattern'>): Promise<void> {
    const sending = this.send(trigger, prepare);
    // Code written for the in-memory PubSub rarely awaits it.
    sending.catch((error: Error) =>
      this.errors.add('GWYH_EVENT_NOT_SENT', `A GraphQL event was not sent. ${error?.message}`),
    );
    return sending;
  }

  /** Returns a function that removes the listener. Call it once. */
  subscribe(name: string, isPattern: boolean, listener: Listener): () => void {
    const subscriptions = isPattern ? this.patterns : this.triggers;
    const subscription = subscriptions.getOrInsertComputed(name, () => ({
      listeners: new Set(),
      matches: isPattern ? compileGlob(name) : undefined,
    }));
    subscription.listeners.add(listener);
    this.stopReceiving ??= this.channel.onBroadcast(bytes => this.deliver(bytes));
    return () => {
      subscription.listeners.delete(listener);
      if (subscription.listeners.size === 0) subscriptions.delete(name);
      if (this.triggers.size + this.patterns.size > 0) return;
      this.stopReceiving!();
      this.stopReceiving = undefined;
    };
  }

  private async send(trigger: string, prepare: () => Omit<BusEvent, 'pattern'>): Promise<void> {
    const { data, metadata } = prepare();
    const bytes = encodeEvent(trigger, data, metadata, { maxBytes: this.node.maxMessageBytes, payloads: 'lenient' });
    const sending = this.channel.broadcast(bytes);
    // A copy, so that resolvers see the same values on every instance.
    if (this.triggers.has(trigger) || this.patterns.size > 0) this.deliver(bytes);
    await sending;
  }

  private deliver(bytes: Uint8Array): void {
    const trigger = decodeEventPattern(bytes);
    const matching = [...this.patterns.values()].filter(({ matches }) => matches!(trigger));
    // Every instance gets every event, and most have no subscriber for it.
    if (matching.length === 0 && !this.triggers.has(trigger)) return;
    const event = decodeEvent(bytes);
    for (const subscription of [this.triggers.get(trigger), ...matching]) {
      // A listener may add or remove others.
      for (const listener of Array.from(subscription?.listeners ?? []))
        if (subscription!.listeners.has(listener)) void this.call(listener, event);
    }
  }

  private async call(listener: Listener, event: BusEvent): Promise<void> {
    try {
      await listener(event);
    } catch (error) {
      this.errors.add(
        'GWYH_EVENT_LISTENER_FAILED',
        `A subscriber to GraphQL events threw: ${describeThrown(error)}`,
        error,
      );
    }
  }
}
