import { PubSubEngine } from 'graphql-subscriptions';
import { GwyhArgumentError, type GwyhNode, optionParsers, parseOptions } from '../../index.js';
import { SharedByKey } from '../shared-by-key.js';
import { TriggerBus } from './trigger-bus.js';

/**
 * The options of `GwyhPubSub`.
 *
 * @publicApi
 */
export interface GwyhPubSubOptions {
  /** Engines with the same key share their events, on one node too. Default: `'graphql'`. */
  readonly key?: string;
}

const buses = new SharedByKey('gwyh:gql:', (node, name) => new TriggerBus(node, name));

/**
 * A `PubSubEngine` whose events reach the subscribers on every instance, this one included.
 *
 * @typeParam Events Optional payload types by trigger name.
 * @publicApi
 */
// oxlint-disable-next-line typescript/no-explicit-any -- as in graphql-subscriptions, payloads are untyped by default
export class GwyhPubSub<Events extends object = Record<string, any>> extends PubSubEngine {
  private readonly bus: TriggerBus;
  private readonly subscriptions = new Map<number, () => void>();
  private lastId = 0;

  /** Throws a GwyhOptionsError for an invalid option. */
  constructor(node: GwyhNode, options: GwyhPubSubOptions = {}) {
    super();
    this.bus = buses.get(node, parseOptions(options, { key: optionParsers.string }).key ?? 'graphql');
  }

  /**
   * Passes a copy of the payload to this instance's subscribers, and sends it to the others. Starts the node if necessary.
   * Resolves when the node has accepted the event, which does not confirm delivery.
   *
   * Rejects with a GwyhEncodeError or a GwyhMessageTooLargeError, and then nobody gets the event, or like
   * `GwyhNode.broadcast()`. A failure is also logged, and is never an unhandled rejection.
   */
  publish<Trigger extends keyof Events>(trigger: Trigger & string, payload: Events[Trigger]): Promise<void> {
    return this.bus.publish(trigger, payload);
  }

  /** Resolves with an id for `unsubscribe()`. An error of the listener is logged. */
  async subscribe<Trigger extends keyof Events>(
    trigger: Trigger & string,
    onMessage: (payload: Events[Trigger]) => unknown,
  ): Promise<number> {
    if (typeof trigger !== 'string') throw new GwyhArgumentError('trigger', trigger, 'use a string.');
    if (typeof onMessage !== 'function') throw new GwyhArgumentError('onMessage', onMessage, 'use a function.');
    this.subscriptions.set(
      ++this.lastId,
      this.bus.subscribe(trigger, payload => onMessage(payload as Events[Trigger])),
    );
    return this.lastId;
  }

  /** Does nothing if the subscription has ended. */
  unsubscribe(id: number): void {
    this.subscriptions.get(id)?.();
    this.subscriptions.delete(id);
  }
}
