import { Frame, type StreamName } from './frame.js';
import type { MessagePackWriter } from './message-pack-writer.js';

/** Consecutive sequences of messages that are restricted to the same zones. */
export interface ZonedRange {
  readonly first: number;
  readonly last: number;
  readonly zones: readonly string[];
}

/** `[26, hops, origin, boot, sequence, span, zones]`. `readMarker` reads it. */
export function writeMarker(
  writer: MessagePackWriter,
  { idBytes, boot }: StreamName,
  { first, last, zones }: ZonedRange,
  hops: number,
): Uint8Array {
  return writer.frame([Frame.marker, hops, idBytes, boot, first, last - first + 1, zones]);
}
