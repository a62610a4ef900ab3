import { type Endpoint, isLoopback } from '../base/endpoint.js';
import { MAX_INCARNATION } from '../base/member.js';
import { decodeEndpoint, encodeEndpoint } from './endpoint-codec.js';
import { MAX_ZONE_BYTES } from './member-codec.js';
import { MessagePackReader } from './message-pack-reader.js';
import { MessagePackWriter } from './message-pack-writer.js';

/**
 * Extensions of wire format 1, as bits. A node sends their frames only to peers that announced them. For the release that
 * added each, and for the features above the engine, see "What each release added" in docs/internals/protocol/README.md.
 */
export const Capability = {
  positions: 1,
  unicast: 2,
  batches: 16,
  /** The node takes no part in broadcasts. */
  observer: 32,
  /** Large unicast messages may arrive in interleaved fragments. */
  fragments: 64,
  /** The node passes on polls and progress reports. */
  flow: 128,
  /** The node takes markers in place of messages for other zones, and answers transit requests. */
  markers: 256,
  /** The node's strategy exchanges broadcasts with other zones over bridges only. */
  bridges: 512,
  /** The node relays unicast frames, acknowledges at once on request, and reports losses in its acks. */
  relay: 1_024,
} as const;

/** A node's description of itself, sent encrypted in OkBoss and GoTeam. */
export interface HelloPayload {
  readonly zone: string;
  readonly incarnation: number;
  /** Where others should dial, if it differs from where the datagram came from. */
  readonly advertised: Endpoint | undefined;
  /** The sum of the node's `Capability` bits. */
  readonly capabilities: number;
}

/** `[zone, incarnation, advertised or nil, capabilities]`; the last may be absent. */
export function encodeHelloPayload({ zone, incarnation, advertised, capabilities }: HelloPayload): Uint8Array {
  return new MessagePackWriter(128).frame([zone, incarnation, advertised && encodeEndpoint(advertised), capabilities]);
}

/** Undefined when malformed. Further elements of a later version are passed over. */
export function decodeHelloPayload(bytes: Uint8Array): HelloPayload | undefined {
  const reader = new MessagePackReader();
  reader.reset(bytes);
  const length = reader.array();
  const zone = reader.text(MAX_ZONE_BYTES);
  const incarnation = reader.uint();
  const advertised = reader.nil() ? undefined : decodeEndpoint(reader.bytes());
  const capabilities = length > 3 ? reader.uint() : 0;
  if (reader.failed || length < 3 || incarnation > MAX_INCARNATION) return undefined;
  return { zone, incarnation, advertised, capabilities };
}

/** The endpoint at which to list the sender. A loopback address advertised by another host is ignored. */
export function reachableAt({ advertised }: HelloPayload, from: Endpoint): Endpoint {
  return advertised !== undefined && (!isLoopback(advertised) || isLoopback(from)) ? advertised : from;
}
