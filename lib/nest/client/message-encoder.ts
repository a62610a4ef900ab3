import type { ProducerSerializer, ReadPacket } from '@nestjs/microservices';
import { isPromise, isSequence } from '../../shared/index.js';
import type { EventMetadata } from '../codec/event-codec.js';
import type { Content, PayloadEncoder } from '../codec/payload-encoder.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import type { ClientConnection } from './client-connection.js';
import { parseOrderingKey } from '../../runtime/internal.js';
import { GwyhRecord } from './gwyh.record.js';
import type { EncodedRequest, GwyhSendOptions } from './request-calls.js';
import { isErrorReply, NAMESPACE } from '../codec/request-codec.js';

/** Nest 12's packet; on Nest 11 metadata comes from records alone. */
export type Packet = ReadPacket & { metadata?: EventMetadata };

export type Message = Packet & Pick<GwyhRecord, 'zones'> & { readonly key: string | undefined };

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
  encode(route: string, content: Content, action: 'emit' | 'send'): Uint8Array {
    return this.payloads.encodeMessage(route, content, this.connection.node.maxMessageBytes, action);
  }

  serialize({ pattern, data, metadata }: Packet): Packet | Promise<Packet> {
    const plain = { pattern, data, ...(metadata && { metadata }) };
    return (this.serializer?.serialize(plain) ?? plain) as Packet | Promise<Packet>;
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
    const message = openRecord(packet);
    const options = {
      ...packet.options,
      key: message.key,
      namespace: NAMESPACE,
      zones: packet.options?.zones ?? message.zones,
      isFailure: isErrorReply,
      overheadBytes: CALL_OVERHEAD_BYTES,
    };
    if (this.connection.isConnected && this.serializer === undefined)
      return { node, name, options, payload: this.encode(name, message, 'send') };
    return this.serializeAndConnect(message).then(payload => ({ node, name, options, payload }));
  }

  private async serializeAndConnect(message: Message): Promise<Uint8Array> {
    this.connection.preparing.begin();
    try {
      const serialized = this.serialize(message);
      const { pattern, data, metadata } = isPromise(serialized) ? await serialized : serialized;
      const payload = this.encode(this.routeOf(pattern, 'send'), { data, metadata, key: message.key }, 'send').slice();
      if (!this.connection.isConnected) await this.connection.connect();
      return payload;
    } finally {
      this.connection.preparing.end();
    }
  }
}

/** The hook is part of ClientProxy from Nest 12 on. */
export function applyDispatchHook(client: object, packet: Packet): void {
  (client as { onDispatchHook?: (packet: Packet) => void }).onDispatchHook?.(packet);
}

/** Takes a `GwyhRecord` apart, if the data is one. Throws a GwyhOptionsError for an invalid key. */
export function openRecord({ pattern, data, metadata }: Packet): Message {
  if (!(data instanceof GwyhRecord)) return { pattern, data, metadata, key: undefined, zones: undefined };
  const key = data.orderingKey === undefined ? undefined : parseOrderingKey(data.orderingKey);
  return { pattern, data: data.data, metadata: mergeMetadata(metadata, data.headers), key, zones: data.zones };
}

export function mergeMetadata(
  hookMetadata: EventMetadata | undefined,
  headers: EventMetadata | undefined,
): EventMetadata | undefined {
  if (hookMetadata === undefined || headers === undefined) return headers ?? hookMetadata;
  // The encoder refuses a sequence.
  return isSequence(headers) ? headers : { ...hookMetadata, ...headers };
}
