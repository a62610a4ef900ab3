import { parseZones } from '../../runtime/internal.js';
import type { EventMetadata } from '../codec/event-codec.js';

/**
 * The payload of an event or request, with headers, target zones or a key. Handlers read the headers from their context.
 *
 * @publicApi
 */
export class GwyhRecord<TData = unknown> {
  /**
   * @param data the payload
   * @param headers string headers, returned by `GwyhContext.getHeaders()`
   * @param zones 1 to 8 zones whose nodes handle the event. Default: all zones.
   * @param orderingKey see {@link GwyhRecordBuilder.setKey}
   */
  constructor(
    public readonly data: TData,
    public readonly headers?: EventMetadata,
    public readonly zones?: readonly string[],
    public readonly orderingKey?: string | number,
  ) {}
}

/**
 * Adds headers, zones and a key to the data of one event or request.
 *
 * ```ts
 * client.emit('price.changed', new GwyhRecordBuilder(price).setHeaders({ tenant: 'a' }).setZones(['eu-west-1']).build());
 * ```
 *
 * @publicApi
 */
export class GwyhRecordBuilder<TData = unknown> {
  private headers?: EventMetadata;
  private zones?: readonly string[];
  private orderingKey?: string | number;

  /** @param data The event or request. It can also be set later. */
  constructor(private data?: TData) {}

  /** Replaces the data. */
  setData(data: TData): this {
    this.data = data;
    return this;
  }

  /** Replaces the headers. Handlers read them from their context. */
  setHeaders(headers: EventMetadata): this {
    this.headers = headers;
    return this;
  }

  /** Accepts an array or a comma-separated string. Throws a GwyhOptionsError for an invalid string. */
  setZones(zones: readonly string[] | string): this {
    this.zones = typeof zones === 'string' ? parseZones(zones) : zones;
    return this;
  }

  /**
   * Sets the key, such as an entity's id. The events of one instance with the same key run one at a time, in order.
   * Events for a queue group, and requests, go to the same member for the same key. See docs/guides/queue-groups.md#ordering-keys.
   *
   * `emit()` and `send()` fail with a GwyhOptionsError unless the key is a number, or a string of 1 to 127 bytes.
   */
  setKey(key: string | number): this {
    // A missing id must fail the call, and not pass for an event without a key.
    this.orderingKey = key === undefined ? (null as never) : key;
    return this;
  }

  /** Returns the record, to pass as the data of `emit()` or `send()`. */
  build(): GwyhRecord<TData | undefined> {
    return new GwyhRecord(this.data, this.headers, this.zones, this.orderingKey);
  }
}
