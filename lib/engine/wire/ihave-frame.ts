import { MAX_FRAME_BYTES } from '../base/limits.js';
import { NODE_ID_BYTES } from '../base/node-id.js';
import { Frame, type StreamName } from './frame.js';
import type { MessagePackWriter, Value } from './message-pack-writer.js';

const HEADER_BYTES = 4;
const MAX_ENTRY_BYTES = 2 + NODE_ID_BYTES + 9 + 9 + 9;

/** A stream's newest local segment and its arrival time. */
export interface IhaveEntry extends StreamName {
  readonly newest: number;
  readonly newestAt: number;
}

/** As many frames as it takes: `[7, origin, boot, newest, age, ...]`, with the age in µs. */
export function* writeIhaves(
  writer: MessagePackWriter,
  streams: readonly IhaveEntry[],
  now: number,
  maxBytes = MAX_FRAME_BYTES,
): Generator<Uint8Array> {
  const perFrame = Math.floor((maxBytes - HEADER_BYTES) / MAX_ENTRY_BYTES);
  for (let from = 0; from < streams.length; from += perFrame) {
    const elements: Value[] = [Frame.ihave];
    for (const { idBytes, boot, newest, newestAt } of streams.slice(from, from + perFrame)) {
      elements.push(idBytes, boot, newest, Math.max(0, Math.round((now - newestAt) * 1_000)));
    }
    yield writer.frame(elements);
  }
}
