import { Frame } from './frame.js';
import type { MessagePackWriter } from './message-pack-writer.js';
import { type StreamIdentity, writeZones } from './segment-frame.js';

/** Consecutive sequences of messages that are restricted to the same zones. */
export interface Scope {
  readonly first: number;
  readonly last: number;
  readonly zones: readonly string[];
}

/** `[26, hops, origin, boot, sequence, span, zones]`. `readMarker` reads it. */
export function writeMarker(
  writer: MessagePackWriter,
  { idBytes, boot }: StreamIdentity,
  { first, last, zones }: Scope,
  hops: number,
): Uint8Array {
  writer.reset();
  writer.array(7);
  writer.uint(Frame.marker);
  writer.uint(hops);
  writer.bytes(idBytes);
  writer.uint(boot);
  writer.uint(first);
  writer.uint(last - first + 1);
  writeZones(writer, zones);
  return writer.take();
}
