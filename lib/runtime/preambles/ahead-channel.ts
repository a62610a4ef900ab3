import {
  BroadcastEvent,
  type BroadcastMeta,
  type BroadcastOrigin,
  type MissedInfo,
  type NodeId,
  put,
} from '../../engine/index.js';
import type { ExpectedJoin } from '../members/join-state.js';
import type { Gaps } from './gaps.js';
import type { MissedNotifier } from '../listeners/missed-notifier.js';
import type { ListenerList, NodeListeners } from '../listeners/node-listeners.js';
import { encodePreamble, type Preamble, readTrailer } from './preamble-codec.js';
import { ReceivedMessages } from './received-messages.js';
import { SentMessages } from './sent-messages.js';

/** Forgetting a sender costs one needless `onMissed` at most. */
const MAX_SENDERS = 16_384;

/** How a preamble came, and whose messages it names. */
export type PreambleSource = Omit<BroadcastMeta, 'sequence'>;

/** A channel with the option `sendAhead`. Its listeners get each message once, as the original or from a preamble. */
export class AheadChannel {
  readonly sent: SentMessages;
  /** Told of messages that a preamble names, and that have not arrived. */
  readonly missed: ListenerList<MissedInfo>;
  /** If set, such messages are awaited instead. */
  gaps: Gaps | undefined;
  /** Set with `gaps`. At that join, the listeners drop what they know. */
  join: ExpectedJoin | undefined;
  private readonly senders = new Map<NodeId, ReceivedMessages>();
  /** Earlier messages were never promised to the listeners, or have been reported as missed. */
  private owedSince = -Infinity;

  constructor(
    readonly channelId: string,
    private readonly clock: { now(): number },
    private readonly listeners: NodeListeners,
    private readonly nodeMissed: Pick<MissedNotifier, 'add' | 'raise'>,
  ) {
    this.sent = new SentMessages(channelId);
    this.missed = listeners.createList();
  }

  /** Call when the listeners know that they may lack any message so far. */
  stopExpectingEarlier(): void {
    this.owedSince = this.clock.now();
  }

  receiveOriginal(event: BroadcastEvent): void {
    const { bytes, start, end, origin, hops, receivedFrom } = event;
    const previous = readTrailer(bytes, start, end);
    // Its sender has opened the channel without the option.
    if (previous === undefined) return this.deliver(event);
    const now = this.clock.now();
    const received = this.receivedFrom(origin.id);
    const number = previous.number + 1;
    received.learnOf(previous.number, now - previous.ageMs, this.owedSince);
    received.learnOf(number, now, this.owedSince);
    if (received.settle(number)) {
      this.deliver(new BroadcastEvent(origin, number, hops, receivedFrom, bytes, start, previous.start));
    }
    this.gaps?.closeSettled(received, number, number);
  }

  /** Afterwards, the listeners have all messages that the preamble names, or know that they lack some. */
  receivePreamble({ previous, payloads }: Preamble, { origin, hops, receivedFrom }: PreambleSource): void {
    const now = this.clock.now();
    const received = this.receivedFrom(origin.id);
    received.learnOf(previous.number, now - previous.ageMs, this.owedSince);
    const count = previous.number - received.settledUpTo;
    this.gaps?.expect(received, previous.number);
    if (count > 0 && this.gaps === undefined) {
      received.settleUpTo(previous.number);
      this.stopExpectingEarlier();
      this.reportMissed({ reason: 'delayed', origin, count });
    }
    received.learnOf(previous.number + payloads.length, now, this.owedSince);
    for (const [i, payload] of payloads.entries()) {
      const number = previous.number + 1 + i;
      if (!received.settle(number)) continue;
      this.deliver(new BroadcastEvent(origin, number, hops, receivedFrom, payload, 0, payload.length));
    }
    this.gaps?.closeSettled(received, previous.number + 1, previous.number + payloads.length);
  }

  /** A node that is still joining may get a gossiped event without the gossip before it. */
  beforeEventWhileJoining(origin: BroadcastOrigin, isFromTool: boolean): void {
    if (this.gaps === undefined) this.missed.emit({ reason: 'delayed', origin });
    // No join follows a tool's event, so its gap would end in a flush.
    else if (!isFromTool) this.gaps.expectJoin();
  }

  /** A preamble that names the last known message of another node, if it has sent any. */
  preambleOf(origin: NodeId): Uint8Array | undefined {
    const received = this.senders.get(origin);
    if (received === undefined) return undefined;
    const previous = { number: received.highest, ageMs: this.clock.now() - received.highestAt };
    return encodePreamble({ channelId: this.channelId, origin, previous, payloads: [] });
  }

  /** The messages will not be delivered any more, so a channel without `onMissed` needs the node's `missed`. */
  private reportMissed(info: MissedInfo): void {
    if (this.missed.all.length > 0) return this.missed.emit(info);
    this.nodeMissed.add(info, this.channelId);
    this.nodeMissed.raise();
  }

  private deliver(event: BroadcastEvent): void {
    this.listeners.channel(this.channelId).emit(event.payload, event);
    event.release();
  }

  private receivedFrom(id: NodeId): ReceivedMessages {
    return this.senders.get(id) ?? put(this.senders, id, new ReceivedMessages(), MAX_SENDERS);
  }
}
