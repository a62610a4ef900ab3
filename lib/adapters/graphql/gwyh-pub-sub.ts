import { PubSubEngine } from 'graphql-subscriptions';
import {
  GwyhArgumentError,
  GwyhClosedError,
  type GwyhNode,
  GwyhOptionsError,
  optionParsers,
  parseOptions,
} from '../../index.js';
import { SharedByKey } from '../shared-by-key.js';
import { type BusEvent, TriggerBus } from './trigger-bus.js';

/* oxlint-disable typescript/no-explicit-any -- as in graphql-subscriptions, payloads are untyped by default */

/**
 * The options of `GwyhPubSub`.
 *
 * @publicApi
 */
export interface GwyhPubSubOptions {
  /** Engines with the same key share their events, on one node too. Default: `'graphql'`. */
  readonly key?: string;
  /** Returns the name to subscribe to. As with `RedisPubSub`, `publish()` does not use it. */
  readonly triggerTransform?: (trigger: any, options: any) => string;
  /** Returns what to send in place of a payload. Subscribers parse it as JSON, unless they have a `deserializer`. */
  readonly serializer?: (payload: any) => string | Uint8Array;
  /** Returns the payload, given the output of the `serializer` or else JSON. `channel` is the published trigger. */
  readonly deserializer?: (message: Buffer, context: { channel: string; pattern?: string }) => unknown;
  /** Subscribers get the payload as `JSON.parse()` returns it with this function. Excludes `deserializer`. */
  readonly reviver?: (key: string, value: any) => unknown;
}

/**
 * The iterator of `graphql-subscriptions`, whose class that package does not export.
 *
 * @publicApi
 */
export type GwyhPubSubIterator<T> = ReturnType<typeof createIterator<T>>;

/** Version 2 lacks the method. Only a value's type can be given a type argument. */
declare const createIterator: PubSubEngine extends { asyncIterableIterator: infer Method }
  ? Method
  : <T>() => AsyncIterableIterator<T>;

/** Marks the output of a serializer. */
const SERIALIZED = { format: 'serialized' };

const buses = new SharedByKey('gwyh:gql:', (node, name) => new TriggerBus(node, name));

/**
 * A `PubSubEngine` whose events reach the subscribers on every instance, this one included.
 *
 * @typeParam Events Optional payload types by trigger name.
 * @publicApi
 */
export class GwyhPubSub<Events extends object = Record<string, any>> extends PubSubEngine {
  private readonly bus: TriggerBus;
  private readonly subscriptions = new Map<number, () => void>();
  private readonly pubSubOptions: GwyhPubSubOptions;
  private lastId = 0;
  private wasClosed = false;

  /** Throws a GwyhOptionsError for an invalid option. */
  constructor(node: GwyhNode, options: GwyhPubSubOptions = {}) {
    super();
    const functions = { triggerTransform: callback, serializer: callback, deserializer: callback, reviver: callback };
    this.pubSubOptions = parseOptions(options, { key: optionParsers.string, ...functions });
    const { key = 'graphql', reviver, deserializer } = this.pubSubOptions;
    if (reviver && deserializer) throw new GwyhOptionsError('reviver', reviver, 'use either it or "deserializer".');
    this.bus = buses.get(node, key);
  }

  /**
   * Passes a copy of the payload to this instance's subscribers, and sends it to the others. Starts the node if necessary.
   * Resolves when the node has accepted the event, which does not confirm delivery.
   *
   * Rejects with a GwyhEncodeError or a GwyhMessageTooLargeError, and then nobody gets the event, or like
   * `GwyhNode.broadcast()`. A failure is also logged, and is never an unhandled rejection.
   */
  publish<Trigger extends keyof Events>(trigger: Trigger & string, payload: Events[Trigger]): Promise<void> {
    return this.bus.publish(trigger, () => {
      if (this.wasClosed) throw new GwyhClosedError('The GwyhPubSub was closed.');
      const { serializer } = this.pubSubOptions;
      return serializer ? { data: serializer(payload), metadata: SERIALIZED } : { data: payload };
    });
  }

  /**
   * Resolves with an id for `unsubscribe()`. An error of the listener, reviver or deserializer is logged.
   *
   * @param options With `{ pattern: true }`, the trigger is a pattern as in Redis. Also passed to `triggerTransform`.
   */
  async subscribe<Trigger extends keyof Events>(
    trigger: Trigger & string,
    onMessage: (payload: Events[Trigger]) => unknown,
    options: object = {},
  ): Promise<number> {
    if (this.wasClosed) throw new GwyhClosedError('The GwyhPubSub was closed.');
    const { triggerTransform } = this.pubSubOptions;
    const name = triggerTransform ? triggerTransform(trigger, options) : trigger;
    if (typeof name !== 'string') throw new GwyhArgumentError('trigger', name, 'use a string.');
    if (typeof onMessage !== 'function') throw new GwyhArgumentError('onMessage', onMessage, 'use a function.');
    const pattern = (options as { pattern?: boolean } | null)?.pattern ? name : undefined;
    const listener = (event: BusEvent): unknown => onMessage(payloadOf(event, pattern, this.pubSubOptions));
    this.lastId++;
    this.subscriptions.set(this.lastId, this.bus.subscribe(name, pattern !== undefined, listener));
    return this.lastId;
  }

  /** Subscribes to the triggers, with these options, at the first call of `next()`. */
  override asyncIterableIterator<T>(triggers: string | readonly string[], options?: object): GwyhPubSubIterator<T> {
    // Version 2 has the other name. Neither version passes options on.
    const base = PubSubEngine.prototype as unknown as Record<string, (triggers: unknown) => GwyhPubSubIterator<T>>;
    const engine = {
      subscribe: (trigger: never, onMessage: never) => this.subscribe(trigger, onMessage, options ?? {}),
      unsubscribe: (id: number) => this.unsubscribe(id),
    };
    return (base.asyncIterableIterator ?? base.asyncIterator)!.call(engine, triggers);
  }

  /** The name of `asyncIterableIterator()` in version 2 of `graphql-subscriptions`. */
  asyncIterator<T>(triggers: string | readonly string[], options?: object): GwyhPubSubIterator<T> {
    return GwyhPubSub.prototype.asyncIterableIterator.call(this, triggers, options) as GwyhPubSubIterator<T>;
  }

  /** Does nothing if the subscription has ended. */
  unsubscribe(id: number): void {
    this.subscriptions.get(id)?.();
    this.subscriptions.delete(id);
  }

  /** Removes this engine's subscriptions. `publish()` and `subscribe()` then reject with a GwyhClosedError. The node stays open. */
  async close(): Promise<void> {
    this.wasClosed = true;
    for (const id of this.subscriptions.keys()) this.unsubscribe(id);
  }
}

function callback(value: unknown, name: string): (...args: any[]) => any {
  if (typeof value !== 'function') throw new GwyhOptionsError(name, value, 'use a function.');
  return value as () => unknown;
}

function payloadOf(event: BusEvent, pattern: string | undefined, { deserializer, reviver }: GwyhPubSubOptions): any {
  const { data, metadata } = event;
  const isSerialized = metadata?.format === SERIALIZED.format;
  if (!isSerialized && !deserializer && !reviver) return data;
  const message = Buffer.from(
    isSerialized || data instanceof Uint8Array ? (data as string) : JSON.stringify(data ?? null),
  );
  if (deserializer) return deserializer(message, { channel: event.pattern, pattern });
  try {
    return JSON.parse(message.toString(), reviver);
  } catch (error) {
    // As with RedisPubSub, what is not JSON arrives as it was sent.
    if (error instanceof SyntaxError) return data;
    throw error;
  }
}
