import { type ForwardingMode, Frame } from './frame.js';
import type { MessagePackWriter } from './message-pack-writer.js';
import type { StreamIdentity } from './segment-frame.js';

/** `[11, origin, boot, mode, from]` */
export function writeForwardingMode(
  writer: MessagePackWriter,
  { idBytes, boot }: StreamIdentity,
  mode: ForwardingMode,
  from: number,
): Uint8Array {
  writer.reset();
  writer.array(5);
  writer.uint(Frame.forwardingMode);
  writer.bytes(idBytes);
  writer.uint(boot);
  writer.uint(mode);
  writer.uint(from);
  return writer.take();
}
