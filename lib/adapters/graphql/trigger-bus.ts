import { decodeEvent, encodeEvent, type GwyhChannel, GwyhEncodeError, type GwyhNode } from '../../index.js';
import { ErrorLog } from '../error-log.js';

type Listener = (payload: unknown) => unknown;

/** Carries the events of a node's engines with one key, on one ordered channel. */
export class TriggerBus {
  private readonly channel: GwyhChannel;
  private readonly listeners = new Map<string, Set<Listener>>();
  /** Set while there are listeners. Without them, the node only relays the events. */
  private stopReceiving: (() => void) | undefined;
  /** Until a payload has lost a part, which is logged once. */
  private payloads: 'strict' | 'lenient' = 'strict';
  private readonly errors: ErrorLog;

  constructor(
    private readonly node: GwyhNode,
    channelName: string,
  ) {
    this.channel = node.channel(channelName, { ordered: true });
    this.errors = new ErrorLog(node);
  }

  publish(trigger: string, payload: unknown): Promise<void> {
    const sending = this.send(trigger, payload);
    // Code written for the in-memory PubSub rarely awaits it.
    sending.catch((error: Error) => this.errors.add(`A GraphQL event was not sent. ${error.message}`));
    return sending;
  }

  /** Returns a function that removes the listener. Call it once. */
  subscribe(trigger: string, listener: Listener): () => void {
    const listeners = this.listeners.get(trigger) ?? new Set();
    this.listeners.set(trigger, listeners.add(listener));
    this.stopReceiving ??= this.channel.onBroadcast(bytes => this.deliver(bytes));
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) this.listeners.delete(trigger);
      if (this.listeners.size > 0) return;
      this.stopReceiving!();
      this.stopReceiving = undefined;
    };
  }

  private async send(trigger: string, payload: unknown): Promise<void> {
    const bytes = this.encode(trigger, payload);
    const sending = this.channel.broadcast(bytes);
    // A copy, so that resolvers see the same values on every instance.
    if (this.listeners.has(trigger)) this.deliver(bytes);
    await sending;
  }

  private encode(trigger: string, payload: unknown): Uint8Array {
    const maxBytes = this.node.maxMessageBytes;
    try {
      return encodeEvent(trigger, payload, undefined, { maxBytes, payloads: this.payloads });
    } catch (error) {
      if (this.payloads === 'lenient' || !(error instanceof GwyhEncodeError)) throw error;
      const bytes = encodeEvent(trigger, payload, undefined, { maxBytes, payloads: 'lenient' });
      this.payloads = 'lenient';
      const problem = error.message.replace(/^Cannot emit /, '');
      this.node.logger.warn(
        `A GraphQL event was sent as JSON would send it, which loses a part. ${problem}. Logged once.`,
      );
      return bytes;
    }
  }

  private deliver(bytes: Uint8Array): void {
    const { pattern, data } = decodeEvent(bytes);
    const listeners = this.listeners.get(pattern);
    // A listener may add or remove others.
    for (const listener of Array.from(listeners ?? [])) if (listeners!.has(listener)) void this.call(listener, data);
  }

  private async call(listener: Listener, payload: unknown): Promise<void> {
    try {
      await listener(payload);
    } catch (error) {
      this.errors.add(`A subscriber to GraphQL events threw: ${error instanceof Error ? error.stack : String(error)}`);
    }
  }
}
