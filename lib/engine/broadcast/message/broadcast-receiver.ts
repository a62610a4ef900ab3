import type { EngineContext } from '../../context/engine-context.js';
import { BroadcastEvent, type MissedReason } from '../../context/engine-event.js';
import type { Peer } from '../../peers/peer.js';
import type { PeerTable } from '../../peers/peer-table.js';
import { MessagePackReader } from '../../wire/message-pack-reader.js';
import type { Segment } from '../../wire/segment-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';
import type { SegmentCache } from '../stream/segment-cache.js';
import type { Streams } from '../stream/streams.js';
import { MessageRun } from './message-run.js';
import { Ordering } from './ordering.js';
import { isNotice } from './own-messages.js';
import { type IncompleteMessage, Reassembly } from './reassembly.js';

/** Raises events for complete and lost messages that are addressed to this node. */
export class BroadcastReceiver {
  readonly reassembly: Reassembly;
  readonly ordering: Ordering;
  private readonly run = new MessageRun();
  private readonly reader = new MessagePackReader();
  /** Whether an outbox references the datagram being read. */
  isForwarded = false;

  constructor(
    private readonly context: EngineContext,
    peers: PeerTable,
    private readonly streams: Streams,
    private readonly cache: SegmentCache,
  ) {
    const { options, counters } = context;
    this.reassembly = new Reassembly(
      options.maxMessageBytes,
      counters,
      message => this.lost(message),
      (stream, zones) => this.missed('too_large', stream, zones),
    );
    this.ordering = new Ordering(context, peers, streams);
  }

  /** Adds a new segment or batch, whose frame spans `start` to `end`, and delivers the complete messages. */
  arrived(
    stream: OriginStream,
    segment: Segment,
    peer: Peer,
    datagram: Uint8Array,
    start: number,
    end: number,
    now: number,
  ): void {
    const { run } = this;
    const isNext = run.stream !== undefined && run.isNext(stream, segment, datagram, start);
    // First, because the run may complete an earlier message.
    if (!isNext) this.interrupt(peer, now);
    this.ordering.arrived(stream, segment.sequence, segment.last);
    if (segment.span > 1) return this.deliverBatch(stream, segment, peer, datagram);
    if (segment.count === 1) {
      return this.deliver(stream, segment, peer, datagram, segment.payloadStart, segment.payloadEnd);
    }
    if (!isNext && !run.begin(stream, segment, datagram)) return this.collect(stream, segment, peer, datagram, now);
    if (!run.add(segment, end)) return;
    this.cache.settle();
    const payload = run.join(!this.isForwarded);
    this.deliver(stream, run.at(0), peer, payload, 0, payload.length);
  }

  /** Call after the last frame of a datagram. Listeners own its bytes from then on. */
  datagramRead(peer: Peer, now: number): void {
    this.interrupt(peer, now);
    this.ordering.datagramRead(now);
    this.cache.settle();
    this.isForwarded = false;
  }

  /** Moves an unfinished run to regular reassembly. */
  private interrupt(peer: Peer, now: number): void {
    const { run } = this;
    const { stream, bytes } = run;
    if (stream === undefined) return;
    run.close();
    for (let i = 0; i < run.length; i++) this.collect(stream, run.at(i), peer, bytes, now);
  }

  private collect(stream: OriginStream, segment: Segment, peer: Peer, datagram: Uint8Array, now: number): void {
    segment.viewPayload(datagram);
    const message = this.reassembly.add(stream, segment, now);
    if (message !== undefined) this.deliver(stream, message, peer, message.payload, 0, message.payload.length);
  }

  private deliverBatch(stream: OriginStream, segment: Segment, peer: Peer, datagram: Uint8Array): void {
    const { reader } = this;
    const origin = this.streams.originOf(stream);
    reader.reset(datagram);
    reader.position = segment.payloadStart;
    for (let i = 0; i < segment.span; i++) {
      const length = reader.skipBytes();
      this.deliver(stream, segment, peer, datagram, reader.position - length, reader.position, i, origin);
    }
  }

  /** @param offset the message's place in its batch. */
  private deliver(
    stream: OriginStream,
    { sequence, zones, hops }: Pick<Segment, 'sequence' | 'zones' | 'hops'>,
    peer: Peer,
    bytes: Uint8Array,
    start: number,
    end: number,
    offset = 0,
    origin = this.streams.originOf(stream),
  ): void {
    const { options, counters, events } = this.context;
    if (end - start > options.maxMessageBytes) {
      counters.drop('message_refused');
      return this.missed('too_large', stream, zones);
    }
    if (!this.isAddressed(zones)) {
      counters.broadcastsElsewhere++;
      return;
    }
    const broadcast = new BroadcastEvent(origin, sequence + offset, hops, peer.id, bytes, start, end);
    const zone = zones === undefined || zones.includes(options.zone) ? undefined : zones[0]!;
    const event = zone === undefined ? broadcast : ({ type: 'channel', zone, broadcast } as const);
    if (zone === undefined ? options.isOrdered !== false : options.isChannelOrdered?.(zone) !== false) {
      return this.ordering.add(stream, event, broadcast);
    }
    if (!isNotice(event)) counters.broadcastsDelivered++;
    events.push(event);
  }

  private isAddressed(zones: readonly string[] | undefined): boolean {
    const { zone, isChannelOpen } = this.context.options;
    return zones === undefined || zones.includes(zone) || (zones.length === 1 && isChannelOpen?.(zones[0]!) === true);
  }

  private lost({ stream, zones: received, ...message }: IncompleteMessage): void {
    const { events } = this.context;
    const zones = received ?? stream.scopes?.find(message.sequence)?.zones;
    if (!this.isAddressed(zones)) return;
    events.push({ type: 'message_lost', message: { origin: this.streams.originOf(stream), ...message } });
    if (message.sequence <= stream.window.accountedUpTo) return;
    this.missed(message.reason === 'stalled' ? 'lost' : 'overload', stream, zones);
  }

  private missed(reason: MissedReason, stream: OriginStream, zones: readonly string[] | undefined): void {
    if (!this.isAddressed(zones)) return;
    // Without zones, the first segment may not have arrived.
    const channel = zones?.includes(this.context.options.zone) ? null : zones?.[0];
    this.streams.reportMissed(reason, stream, 1, channel);
  }
}
