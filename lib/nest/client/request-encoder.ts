import type { ProducerSerializer } from '@nestjs/microservices';
import { isPromise } from '../../runtime/base/is-promise.js';
import { GwyhRecord } from './gwyh.record.js';
import type { EncodedRequest, GwyhSendOptions } from './request-calls.js';
import { isErrorReply, NAMESPACE } from '../codec/request-codec.js';
import type { ClientConnection } from './client-connection.js';
import { mergeMetadata, type MessageEncoder, type Packet } from './message-encoder.js';

/** Estimated memory of the subscription that waits for a reply, with an operator or two. */
const CALL_OVERHEAD_BYTES = 2_048;

export type RequestPacket = Packet & { options?: GwyhSendOptions };

/** Prepares a client's requests for the node. */
export class RequestEncoder {
  constructor(
    private readonly connection: ClientConnection,
    private readonly encoder: MessageEncoder,
    private readonly serializer: ProducerSerializer | undefined,
  ) {}

  /** Synchronous on a connected client without a serializer. A serializer does not affect routing. */
  encode(packet: RequestPacket): EncodedRequest | Promise<EncodedRequest> {
    const { node } = this.connection;
    const name = this.encoder.routeOf(packet.pattern, 'send');
    const record = packet.data instanceof GwyhRecord ? packet.data : undefined;
    const data: unknown = record === undefined ? packet.data : record.data;
    const metadata = mergeMetadata(packet.metadata, record?.headers);
    const options = {
      ...packet.options,
      namespace: NAMESPACE,
      zones: packet.options?.zones ?? record?.zones,
      isFailure: isErrorReply,
      overheadBytes: CALL_OVERHEAD_BYTES,
    };
    if (this.connection.isConnected && this.serializer === undefined) {
      return { node, name, options, payload: this.encoder.encode(name, data, metadata, 'send') };
    }
    const plain = { pattern: packet.pattern, data, ...(metadata && { metadata }) };
    return this.serializeAndConnect(plain).then(payload => ({ node, name, options, payload }));
  }

  private async serializeAndConnect(plain: Packet): Promise<Uint8Array> {
    this.connection.preparing.begin();
    try {
      const serialized = (this.serializer?.serialize(plain) ?? plain) as Packet | Promise<Packet>;
      const { pattern, data, metadata } = isPromise(serialized) ? await serialized : serialized;
      const payload = this.encoder.encode(pattern, data, metadata, 'send').slice();
      if (!this.connection.isConnected) await this.connection.connect();
      return payload;
    } finally {
      this.connection.preparing.end();
    }
  }
}
