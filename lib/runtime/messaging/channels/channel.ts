import { type BroadcastEvent, MAX_ZONE_BYTES, type MissedInfo } from '../../../engine/index.js';
import { fitsBytes, GwyhArgumentError, GwyhOptionsError, PROBE_CHANNEL } from '../../../shared/index.js';
import type { Preambles } from '../../preambles/preambles.js';
import type { MissedNotifier } from '../../listeners/missed-notifier.js';
import type { BroadcastListener, NodeListeners } from '../../listeners/node-listeners.js';
import type { Meters } from '../../monitoring/statistics/meters.js';

/**
 * Broadcasts of a library, separate from the application's. A loss also raises the node's `missed` event.
 *
 * @publicApi
 */
export interface GwyhChannel {
  /**
   * Sends to this channel's listeners on all other nodes. Starts the node if necessary. Resolves and rejects like
   * `GwyhNode.broadcast()`, or rejects like `GwyhNode.start()`.
   */
  broadcast(payload: Uint8Array): Promise<void>;
  /** Adds a listener. Returns a function that removes it. */
  onBroadcast(listener: BroadcastListener): () => void;
}

/**
 * Options of `GwyhNode.channel()`.
 *
 * @publicApi
 */
export interface GwyhChannelOptions {
  /** Whether this node receives each sender's messages in order. Default: the node's `ordered` option. */
  readonly ordered?: boolean;
  /**
   * Called after a loss that may include messages of this channel. Unlike the node's `missed`, it is not called for the
   * application's slow handlers or undecodable events.
   */
  readonly onMissed?: (info: MissedInfo) => void;
  /**
   * Whether this node's later events, requests and replies must not overtake the channel's messages. Before a node
   * handles one of those, its listeners have got the messages, or its `onMissed` was called (without one, the node raises
   * `missed`). Only at a node with `ordered: false` can a gossiped event overtake them. Default: `false`.
   *
   * Meant for small messages whose order does not matter, so it cannot be combined with `ordered: true`. Set it on all
   * nodes: it appends 2 to 12 bytes to each message, which a node without the option passes to its listeners.
   */
  readonly sendAhead?: boolean;
}

/** A channel's id travels as a zone that no node is in, so versions without channels only forward its messages. */
const PREFIX = '\0gwyh:';

export function channelIdOf(name: string): string {
  return PREFIX + name;
}

export const CACHE_LANE = channelIdOf('gwyh.cache');

/** The reverse of `channelIdOf()`. Undefined for the application's lane. */
export function channelNameOf(lane: string): string | undefined {
  return lane.startsWith(PREFIX) ? lane.slice(PREFIX.length) : undefined;
}

/** The channel that a broadcast to these zones belongs to, if any. */
export function channelOf(zones: readonly string[] | undefined): string | undefined {
  return zones?.length === 1 && zones[0]!.startsWith(PREFIX) ? zones[0] : undefined;
}

/** The channels of a node, by their ids. */
export class Channels {
  /** One handle that asks for order gets it for all handles of the channel. */
  private readonly ordered = new Set<string>();
  private readonly withOnMissed = new Set<string>();

  constructor(
    private readonly isOrderedByDefault: boolean,
    private readonly preambles: Preambles,
    private readonly listeners: NodeListeners,
    private readonly missed: MissedNotifier,
    private readonly meters: Meters,
    private readonly broadcast: (payload: Uint8Array, zones: readonly string[]) => Promise<void>,
    /** Tells other members that this node listens. Returns a function that withdraws the listener. */
    private readonly announce: (channelId: string, listener: object) => () => void,
  ) {}

  readonly isOrdered = (channelId: string): boolean => this.ordered.has(channelId) && !this.preambles.has(channelId);

  sendsAhead(channelId: string): boolean {
    return this.preambles.channelOf(channelId) !== undefined;
  }

  /** Requires `sendsAhead()`. */
  deliverAhead(channelId: string, event: BroadcastEvent): void {
    this.preambles.channelOf(channelId)!.receiveOriginal(event);
  }

  /** The channels that learn of a late join through `onMissed`. One that tracks gaps follows the join itself. */
  listUnawareOfJoin(): string[] {
    return [...this.withOnMissed].filter(channelId => this.preambles.channelOf(channelId)?.gaps === undefined);
  }

  /** Throws a GwyhOptionsError for an invalid name or option. */
  open(name: string, options: GwyhChannelOptions): GwyhChannel {
    const { sendAhead = false, ordered = this.isOrderedByDefault && !sendAhead, onMissed } = options;
    const maxBytes = MAX_ZONE_BYTES - PREFIX.length;
    if (typeof name !== 'string' || name === '' || !fitsBytes(name, maxBytes)) {
      throw new GwyhArgumentError('name', name, `use a string of 1 to ${maxBytes} bytes of UTF-8.`);
    }
    if (typeof ordered !== 'boolean') throw new GwyhOptionsError('ordered', ordered, 'use true or false.');
    if (typeof sendAhead !== 'boolean') throw new GwyhOptionsError('sendAhead', sendAhead, 'use true or false.');
    if (ordered && sendAhead) {
      throw new GwyhOptionsError('ordered', ordered, 'a channel with "sendAhead" keeps no order. Remove one of them.');
    }
    if (onMissed !== undefined && typeof onMissed !== 'function')
      throw new GwyhOptionsError('onMissed', onMissed, 'use a function.');
    const channelId = channelIdOf(name);
    const zones = [channelId];
    if (ordered) this.ordered.add(channelId);
    if (onMissed) {
      this.withOnMissed.add(channelId);
      this.missed.follow(channelId, onMissed);
    }
    if (sendAhead) this.preambles.open(channelId, onMissed);
    const pattern = name === PROBE_CHANNEL ? undefined : `channel:${name}`;
    return {
      broadcast: payload => {
        if (pattern !== undefined) this.meters.emittedAs(pattern).countBroadcast();
        this.preambles.beforeMessage?.(name);
        return this.broadcast(payload, zones);
      },
      onBroadcast: listener =>
        pattern === undefined
          ? this.listeners.channel(channelId).add(listener)
          : this.addListed(channelId, pattern, listener),
    };
  }

  /** Announces the listener, and counts its messages in the statistics, as events of the pattern. */
  private addListed(channelId: string, pattern: string, listener: BroadcastListener): () => void {
    if (!this.listeners.isChannelOpen(channelId)) this.preambles.channelOf(channelId)?.stopExpectingEarlier();
    const listing = this.meters.addHandler({ kind: 'event', pattern });
    const remove = this.listeners.channel(channelId).add((payload, meta) => {
      if (listing.isFirst) listing.meter.count++;
      return listener(payload, meta);
    });
    const withdraw = this.announce(channelId, listing);
    return () => {
      withdraw();
      listing.remove();
      remove();
    };
  }
}
