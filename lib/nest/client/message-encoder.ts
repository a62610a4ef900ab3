import type { ReadPacket } from '@nestjs/microservices';
import type { EventMetadata } from '../codec/event-codec.js';
import type { PayloadEncoder } from '../codec/payload-encoder.js';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import type { ClientConnection } from './client-connection.js';

/** Nest 12's packet; on Nest 11 metadata comes from records alone. */
export type Packet = ReadPacket & { metadata?: EventMetadata };

/** Turns the pattern and data of an event or request into its route and bytes. */
export class MessageEncoder {
  constructor(
    private readonly payloads: PayloadEncoder,
    private readonly connection: ClientConnection,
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
}

export function mergeMetadata(
  hookMetadata: EventMetadata | undefined,
  headers: EventMetadata | undefined,
): EventMetadata | undefined {
  if (hookMetadata === undefined || headers === undefined) return headers ?? hookMetadata;
  return { ...hookMetadata, ...headers };
}
