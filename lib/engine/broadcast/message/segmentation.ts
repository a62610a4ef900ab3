import { LOOPBACK_DATAGRAM_BYTES, MAX_FRAME_BYTES, NO_BYTES } from '../../base/limits.js';
import type { EngineContext } from '../../context/engine-context.js';
import { outboxCapacity } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import { batchCapacity, writeBatch } from '../../wire/batch-frame.js';
import { bytesSize, MessagePackWriter } from '../../wire/message-pack-writer.js';
import {
  continuationOverhead,
  MAX_BATCH_SPAN,
  MAX_SEGMENT_COUNT,
  restrictionOf,
  sameZones,
  Segment,
  segmentOverhead,
  writeContinuation,
  writeSegment,
} from '../../wire/segment-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';
import type { SegmentCache } from '../stream/segment-cache.js';
import { SegmentSlabs } from './segment-slabs.js';

/** A message without zones up to this size always fits one segment, with the largest possible header. */
const SURELY_ONE_BYTES = MAX_FRAME_BYTES - 100;

/** Upper bound of the bytes before a frame's payloads. */
const MAX_HEADER_BYTES = 48;

/** Numbers local messages. Splits long ones into segments, and gathers short ones in batches. */
export class Segmentation {
  /** The latest segment; reused. */
  readonly segment = new Segment();
  /** Sequence of the last segment of our own. */
  sequence = 0;
  private cutAt = 0;
  /** Payload bytes that fit into the first segment of a message, and into each that follows. */
  private firstBytes = 0;
  private restBytes = 0;
  /** A restriction is repeated in each segment, because a node may have to forward one before the first arrives. */
  private restZones: readonly string[] | undefined;
  /** The encoded payloads of the open batch, which `segment` describes. */
  private readonly payloads = new MessagePackWriter(MAX_FRAME_BYTES);
  /** Max bytes in `payloads`. */
  private capacity = 0;
  private readonly slabs: SegmentSlabs;
  /** Holds the last frame. Created on demand and released by `rest()`. */
  writer: MessagePackWriter | undefined;

  constructor(
    context: EngineContext,
    own: OriginStream,
    private readonly peers: PeerTable,
    private readonly cache: SegmentCache,
  ) {
    this.slabs = new SegmentSlabs(peers, own.lane, outboxCapacity(context.options.maxMessageBytes));
    this.segment.hops = 1;
    this.segment.origin = own.idBytes;
    this.segment.boot = own.boot;
    this.segment.tag = own.tag;
  }

  /** Starts a message while no batch is open. Returns false if it needs more than `MAX_SEGMENT_COUNT` segments. */
  begin(bytes: number, zones: readonly string[] | undefined): boolean {
    const { segment } = this;
    segment.zones = zones;
    segment.span = 1;
    this.cutAt = 0;
    if (bytes <= SURELY_ONE_BYTES && zones === undefined) {
      segment.index = 0;
      segment.count = 1;
      this.firstBytes = SURELY_ONE_BYTES;
      return true;
    }
    // Integers have variable length, so reserve space for the largest.
    segment.sequence = this.sequence + MAX_SEGMENT_COUNT;
    segment.count = segment.index = MAX_SEGMENT_COUNT;
    this.firstBytes = MAX_FRAME_BYTES - segmentOverhead(segment);
    // The largest messages have no room to repeat their zones.
    segment.zones = restrictionOf(zones);
    if (bytes > (MAX_SEGMENT_COUNT - 1) * (MAX_FRAME_BYTES - continuationOverhead(segment))) segment.zones = undefined;
    this.restZones = segment.zones;
    this.restBytes = MAX_FRAME_BYTES - continuationOverhead(segment);
    segment.zones = zones;
    segment.index = 0;
    segment.count = 1 + Math.max(0, Math.ceil((bytes - this.firstBytes) / this.restBytes));
    return segment.count <= MAX_SEGMENT_COUNT;
  }

  /** Opens a batch with the message that was begun, which must have one segment. */
  open(message: Uint8Array): void {
    const { segment } = this;
    segment.sequence = ++this.sequence;
    segment.zones = segment.zones?.slice();
    this.payloads.bytes(message);
  }

  /** Adds a message to the open batch. Returns false if there is none, or the message does not fit it. */
  append(message: Uint8Array, zones: readonly string[] | undefined): boolean {
    const { segment, payloads } = this;
    if (payloads.length === 0) return false;
    if (segment.span === 1) this.capacity = batchCapacity(segment, this.datagramBytes);
    if (payloads.length + bytesSize(message.length) > this.capacity) return false;
    if (segment.span === MAX_BATCH_SPAN || !sameZones(segment.zones, zones)) return false;
    payloads.bytes(message);
    segment.span++;
    this.sequence++;
    return true;
  }

  /** Closes the open batch and returns its frame; undefined if there is none. */
  close(): Uint8Array | undefined {
    const { segment, payloads } = this;
    if (payloads.length === 0) return undefined;
    const writer = this.beginFrame();
    writeBatch(writer, segment, segment.sequence, segment.span, payloads.slab, payloads.length);
    payloads.reset();
    return writer.take();
  }

  /** The frame of the message's next segment; undefined when there are no more. */
  next(message: Uint8Array): Uint8Array | undefined {
    const { segment, cutAt } = this;
    const isFirst = cutAt === 0;
    if (!isFirst && ++segment.index === segment.count) {
      // Release the payload after the last segment.
      segment.payload = NO_BYTES;
      return undefined;
    }
    if (!isFirst) segment.zones = this.restZones;
    this.cutAt = isFirst ? this.firstBytes : cutAt + this.restBytes;
    segment.sequence = ++this.sequence;
    segment.payload = message.subarray(cutAt, this.cutAt);
    const writer = this.beginFrame();
    if (isFirst) writeSegment(writer, segment);
    else writeContinuation(writer, segment);
    return writer.take();
  }

  /** Nothing was sent for a while: gives the memory back. */
  rest(): void {
    this.slabs.clear();
    this.writer = undefined;
  }

  /** The datagram size that all links carry. */
  private get datagramBytes(): number {
    let bytes = LOOPBACK_DATAGRAM_BYTES;
    for (const { datagramSize } of this.peers.broadcastLinks) bytes = Math.min(bytes, datagramSize.bytes);
    return bytes;
  }

  private beginFrame(): MessagePackWriter {
    // Room for a header and the whole of `payloads`.
    const writer = (this.writer ??= new MessagePackWriter(MAX_FRAME_BYTES + MAX_HEADER_BYTES, this.takeSlab));
    writer.reset();
    return writer;
  }

  private readonly takeSlab = (): ArrayBufferLike => {
    // The cache may have a deferred copy pending from the slab that is about to be reused.
    this.cache.settle();
    return this.slabs.take();
  };
}
