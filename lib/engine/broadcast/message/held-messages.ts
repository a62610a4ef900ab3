import type { BroadcastEvent, ChannelEvent } from '../../context/engine-event.js';

/** Estimated memory of a held message besides the bytes that it keeps alive. */
const ENTRY_BYTES = 160;

interface HeldMessage {
  readonly sequence: number;
  readonly event: BroadcastEvent | ChannelEvent;
  readonly bytes: number;
}

/** Complete messages of one stream that wait for earlier ones, as a binary heap by sequence. */
export class HeldMessages {
  bytes = 0;
  highest = 0;
  private readonly heap: HeldMessage[] = [];
  /** Messages of one datagram share its bytes, which count once. */
  private lastSource: Uint8Array | undefined;

  get first(): HeldMessage | undefined {
    return this.heap[0];
  }

  /** Returns the memory that the message adds. */
  push(event: BroadcastEvent | ChannelEvent, { sequence, bytes: source }: BroadcastEvent): number {
    const { heap } = this;
    const message = { sequence, event, bytes: ENTRY_BYTES + (source === this.lastSource ? 0 : source.length) };
    this.lastSource = source;
    this.bytes += message.bytes;
    this.highest = Math.max(this.highest, sequence);
    let at = heap.length;
    for (; at > 0 && heap[(at - 1) >> 1]!.sequence > sequence; at = (at - 1) >> 1) heap[at] = heap[(at - 1) >> 1]!;
    heap[at] = message;
    return message.bytes;
  }

  /** Requires a first message. */
  shift(): HeldMessage {
    const { heap } = this;
    const first = heap[0]!;
    const last = heap.pop()!;
    this.bytes -= first.bytes;
    if (last === first) return first;
    let at = 0;
    for (let child = 1; child < heap.length; at = child, child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.sequence < heap[child]!.sequence) child++;
      if (heap[child]!.sequence > last.sequence) break;
      heap[at] = heap[child]!;
    }
    heap[at] = last;
    return first;
  }
}
