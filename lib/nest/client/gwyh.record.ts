import { parseZones } from '../../runtime/config/zones.js';
import type { EventMetadata } from '../codec/event-codec.js';

/**
 * The payload of an event or request, with headers or target zones. Handlers read the headers from their context.
 *
 * @publicApi
 */
export class GwyhRecord<TData = unknown> {
  /**
   * @param data the payload
   * @param headers string headers, returned by `GwyhContext.getHeaders()`
   * @param zones 1 to 8 zones whose nodes handle the event. Default: all zones.
   */
  constructor(
    public readonly data: TData,
    public readonly headers?: EventMetadata,
    public readonly zones?: readonly string[],
  ) {}
}

/**
 * Adds headers and zones to the data of one event or request.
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

  /** Returns the record, to pass as the data of `emit()` or `send()`. */
  build(): GwyhRecord<TData | undefined> {
    return new GwyhRecord(this.data, this.headers, this.zones);
  }
}
