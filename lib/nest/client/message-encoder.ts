import type { ProducerSerializer, ReadPacket } from '@nestjs/microservices';
import { isPromise, isSequence } from '../../shared/index.js';
import type { EventMetadata } from '../codec/event-codec.js';
import type { PayloadEncoder } from '../codec/payload-encoder.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import type { ClientConnection } from './client-connection.js';
import { parseOrderingKey } from '../../runtime/internal.js';
import { withOrderingKey } from '../codec/ordering-key-header.js';
import { GwyhRecord } from './gwyh.record.js';
import type { EncodedRequest, GwyhSendOptions } from './request-calls.js';
import { isErrorReply, NAMESPACE } from '../codec/request-codec.js';

/** Nest 12's packet; on Nest 11 metadata comes from records alone. */
export type Packet = ReadPacket & { metadata?: EventMetadata };

/** Estimated memory of the subscription that waits for a reply, with an operator or two. */
const CALL_OVERHEAD_BYTES = 2_048;

export type RequestPacket = Packet & { options?: GwyhSendOptions };

/** Turns the pattern and data of an event or request into its route and bytes. */
export class MessageEncoder {
  constructor(
    private readonly payloads: PayloadEncoder,
    private readonly connection: ClientConnection,
    readonly serializer: ProducerSerializer | undefined,
    readonly normalizePattern: (pattern: string) => string,
  ) {}

  /** The bytes are valid until the next call. */
  encode(
    pattern: unknown,
    data: unknown,
    metadata: EventMetadata | undefined,
    action: 'emit' | 'send' = 'emit',
  ): Uint8Array {
    const route = this.routeOf(pattern, action);
    return this.payloads.encodeMessage(route, data, metadata, this.connection.node.maxMessageBytes, action);
  }

  routeOf(pattern: unknown, action: 'emit' | 'send'): string {
    const route: unknown =
      pattern === null || pattern === undefined ? pattern : this.normalizePattern(pattern as string);
    if (typeof route === 'string') return route;
    throw new GwyhEncodeError(String(route), 'the pattern must be a string, a number or an object', undefined, action);
  }

  /** Synchronous on a connected client without a serializer. A serializer does not affect routing. */
  encodeRequest(packet: RequestPacket): EncodedRequest | Promise<EncodedRequest> {
    const { node } = this.connection;
    const name = this.routeOf(packet.pattern, 'send');
    const record = packet.data instanceof GwyhRecord ? packet.data : undefined;
    const data: unknown = record === undefined ? packet.data : record.data;
    const metadata = mergeMetadata(packet.metadata, record?.headers);
    const key = keyOf(record);
    const options = {
      ...packet.options,
      key,
      namespace: NAMESPACE,
      zones: packet.options?.zones ?? record?.zones,
      isFailure: isErrorReply,
      overheadBytes: CALL_OVERHEAD_BYTES,
    };
    if (this.connection.isConnected && this.serializer === undefined) {
      return { node, name, options, payload: this.encode(name, data, withOrderingKey(metadata, key), 'send') };
    }
    const plain = { pattern: packet.pattern, data, ...(metadata && { metadata }) };
    return this.serializeAndConnect(plain, key).then(payload => ({ node, name, options, payload }));
  }

  private async serializeAndConnect(plain: Packet, key: string | undefined): Promise<Uint8Array> {
    this.connection.preparing.begin();
    try {
      const serialized = (this.serializer?.serialize(plain) ?? plain) as Packet | Promise<Packet>;
      const { pattern, data, metadata } = isPromise(serialized) ? await serialized : serialized;
      const payload = this.encode(pattern, data, withOrderingKey(metadata, key), 'send').slice();
      if (!this.connection.isConnected) await this.connection.connect();
      return payload;
    } finally {
      this.connection.preparing.end();
    }
  }
}

/** Throws a GwyhOptionsError for an invalid key. */
export function keyOf(record: GwyhRecord | undefined): string | undefined {
  return record?.orderingKey === undefined ? undefined : parseOrderingKey(record.orderingKey);
}

export function mergeMetadata(
  hookMetadata: EventMetadata | undefined,
  headers: EventMetadata | undefined,
): EventMetadata | undefined {
  if (hookMetadata === undefined || headers === undefined) return headers ?? hookMetadata;
  // The encoder refuses a sequence.
  return isSequence(headers) ? headers : { ...hookMetadata, ...headers };
}
