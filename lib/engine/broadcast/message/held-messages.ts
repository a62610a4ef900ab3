import { SequenceHeap } from '../../base/sequence-heap.js';
import type { BroadcastEvent, ChannelEvent } from '../../context/engine-event.js';

/** Estimated memory of a held message besides the bytes that it keeps alive. */
const ENTRY_BYTES = 160;

interface HeldMessage {
  readonly sequence: number;
  readonly event: BroadcastEvent | ChannelEvent;
  readonly bytes: number;
}

/** Complete messages of one stream that wait for earlier ones. */
export class HeldMessages {
  bytes = 0;
  highest = 0;
  private readonly heap = new SequenceHeap<HeldMessage>();
  /** Messages of one datagram share its bytes, which count once. */
  private lastSource: Uint8Array | undefined;

  get first(): HeldMessage | undefined {
    return this.heap.peek();
  }

  /** Returns the memory that the message adds. */
  push(event: BroadcastEvent | ChannelEvent, { sequence, bytes: source }: BroadcastEvent): number {
    const message = { sequence, event, bytes: ENTRY_BYTES + (source === this.lastSource ? 0 : source.length) };
    this.lastSource = source;
    this.bytes += message.bytes;
    this.highest = Math.max(this.highest, sequence);
    this.heap.push(message);
    return message.bytes;
  }

  /** Requires a first message. */
  shift(): HeldMessage {
    const first = this.heap.peek()!;
    this.heap.remove(first);
    this.bytes -= first.bytes;
    return first;
  }
}
