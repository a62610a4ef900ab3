import type { Endpoint } from '../base/endpoint.js';
import type { EngineContext } from '../context/engine-context.js';
import { Frame } from '../wire/frame.js';
import { readPathToken, writePathToken } from '../wire/link-frames.js';
import type { MessagePackReader } from '../wire/message-pack-reader.js';
import type { MessagePackWriter } from '../wire/message-pack-writer.js';
import type { Peer } from './peer.js';

/**
 * A new source address may be a migration, a NAT rebinding or a spoofed copy. To prevent amplification, traffic moves
 * there only after the address answers a challenge (RFC 9000, section 8.2).
 */

/** The frame to send to the new address, or undefined when one is on its way. */
export function challengePath(peer: Peer, from: Endpoint, context: EngineContext, now: number): Uint8Array | undefined {
  const token = peer.address.challenge(from, context.options.random, now);
  return token === undefined ? undefined : writePathToken(context.writer, Frame.pathChallenge, token);
}

export function answerChallenge(reader: MessagePackReader, writer: MessagePackWriter): Uint8Array | undefined {
  const token = readPathToken(reader);
  return token === undefined ? undefined : writePathToken(writer, Frame.pathResponse, token);
}

/** Returns the address that has echoed the peer's token, unless that token is a size probe's. */
export function acceptResponse(
  peer: Peer,
  from: Endpoint,
  reader: MessagePackReader,
  now: number,
): Endpoint | undefined {
  const token = readPathToken(reader);
  if (token === undefined || peer.datagramSize.answered(token)) return undefined;
  return peer.address.validate(from, token, now);
}
