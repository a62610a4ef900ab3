import type { BroadcastOrigin, MissedInfo, NodeId } from '../../engine/index.js';
import { GwyhMessageTooLargeError } from '../../shared/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { JoinState } from '../members/join-state.js';
import type { MissedNotifier } from '../listeners/missed-notifier.js';
import type { NodeListeners } from '../listeners/node-listeners.js';
import { AheadChannel, type PreambleSource } from './ahead-channel.js';
import { type GapListener, Gaps } from './gaps.js';
import { OverheardMessages } from './overheard-messages.js';
import { type Preamble, MAX_TRAILER_BYTES } from './preamble-codec.js';
import type { Repeat } from './sent-messages.js';

const NONE: readonly Uint8Array[] = [];

/** Gets the namespace of a request, or the name of a channel. */
export type BeforeMessage = (namespace?: string) => void;

/** What the listener of a channel's gaps must report. */
export type GapTracking = Pick<Gaps, 'settleAll'>;

// See docs/internals/protocol/preambles.md.
/** Keeps the application's messages from overtaking the channels with `sendAhead`, which it knows by their ids. */
export class Preambles {
  /** May send on such a channel, ahead of the message that the calling code is about to send. */
  beforeMessage: BeforeMessage | undefined = undefined;
  /** Whether any such channel is open. */
  isInUse = false;
  private channels: readonly AheadChannel[] = [];
  private readonly byId = new Map<string, AheadChannel>();
  private readonly overheard = new OverheardMessages();

  constructor(
    private readonly settings: Pick<NodeSettings, 'network' | 'maxMessageBytes'>,
    private readonly listeners: NodeListeners,
    private readonly missed: MissedNotifier,
    private readonly joinState: JoinState,
    /** For a channel that tracks gaps. The member is undefined for gossip. */
    private readonly neededRepeat: (channelId: string, member: NodeId | undefined) => Repeat,
  ) {
    listeners.missed.add(() => {
      for (const channel of this.channels) if (missed.affects(channel.channelId)) channel.stopExpectingEarlier();
    });
    joinState.onChange((_stage, before) => {
      if (before !== 'new') return;
      for (const channel of this.channels) if (channel.gaps === undefined) channel.stopExpectingEarlier();
    });
  }

  open(channelId: string, onMissed: ((info: MissedInfo) => void) | undefined): void {
    const create = (): AheadChannel => new AheadChannel(channelId, this.settings.network, this.listeners, this.missed);
    const channel = this.byId.getOrInsertComputed(channelId, create);
    this.channels = [...this.byId.values()];
    this.isInUse = true;
    if (onMissed !== undefined) channel.missed.add(onMissed);
  }

  /** Lets an open channel await late messages. Other nodes are assumed to do the same, so they get shorter preambles. */
  trackGaps(channelId: string, listener: GapListener): GapTracking {
    const channel = this.channelOf(channelId)!;
    const gaps = new Gaps(this.settings.network, listener);
    channel.gaps = gaps;
    channel.join = this.joinState.expectJoin(() => channel.stopExpectingEarlier());
    return gaps;
  }

  has(channelId: string): boolean {
    return this.channelOf(channelId) !== undefined;
  }

  channelOf(channelId: string): AheadChannel | undefined {
    return this.byId.get(channelId);
  }

  /** Returns what to send for a message of any channel. Throws a GwyhMessageTooLargeError. */
  numberMessage(channelId: string, payload: Uint8Array): Uint8Array {
    const channel = this.channelOf(channelId);
    if (channel === undefined) return payload;
    const maxBytes = this.settings.maxMessageBytes - MAX_TRAILER_BYTES;
    if (payload.length > maxBytes) throw new GwyhMessageTooLargeError(payload.length, maxBytes);
    return channel.sent.add(payload, this.settings.network.now());
  }

  /** The caller must write them into the member's stream. */
  takeForMember(id: NodeId): readonly Uint8Array[] | undefined {
    let preambles: readonly Uint8Array[] | undefined;
    for (const channel of this.channels) {
      if (!channel.sent.hasNewsForMember(id)) continue;
      const taken = channel.sent.takeForMember(id, this.repeatOf(channel, id), this.settings.network.now());
      preambles = (preambles ?? NONE).concat(taken);
    }
    return preambles;
  }

  /** Like `takeForMember()`. A new listener needs a stamp from before it listened, so all recent messages are repeated. */
  takeForGreeting(id: NodeId, channelId: string): readonly Uint8Array[] | undefined {
    const { sent, gaps } = this.channelOf(channelId)!;
    if (gaps !== undefined) sent.forgetMember(id);
    if (!sent.hasNewsForMember(id)) return this.takeForMember(id);
    return sent.takeForMember(id, 'all', this.settings.network.now()).concat(this.takeForMember(id) ?? NONE);
  }

  /** The caller must gossip them in that lane of the send queue. */
  takeForGossip(lane: string): readonly Uint8Array[] {
    let preambles = NONE;
    for (const channel of this.channels) {
      if (!channel.sent.hasNewsForLane(lane)) continue;
      preambles = preambles.concat(channel.sent.takeForLane(lane, this.repeatOf(channel), this.settings.network.now()));
    }
    return preambles;
  }

  /** What `takeForGossip()` would return. Later gossip still needs them. */
  peekForGossip(lane: string): Uint8Array[] {
    return this.channels
      .filter(({ sent }) => sent.hasNewsForLane(lane))
      .flatMap(channel => channel.sent.peekForLane(lane, this.repeatOf(channel), this.settings.network.now()));
  }

  /** For an event that this node passes on for its emitter. */
  of(emitter: NodeId): Uint8Array[] {
    const received = this.channels.flatMap(channel => channel.preambleOf(emitter) ?? []);
    return received.concat(this.overheard.preamblesOf(emitter, this.settings.network.now()));
  }

  beforeGossipedEvent(origin: BroadcastOrigin, members: { isTool(origin: BroadcastOrigin): boolean }): void {
    for (const channel of this.channels) {
      const isJoining = channel.join?.isPending ?? this.joinState.stage === 'new';
      if (isJoining) channel.beforeEventWhileJoining(origin, members.isTool(origin));
    }
  }

  /** The member's stream was discarded. */
  forgetMember(id: NodeId): void {
    for (const { sent } of this.channels) sent.forgetMember(id);
  }

  receive(preamble: Preamble, source: PreambleSource): void {
    const channel = this.channelOf(preamble.channelId);
    if (channel !== undefined && this.listeners.isChannelOpen(channel.channelId))
      channel.receivePreamble(preamble, source);
    else this.overheard.add(source.origin.id, preamble, this.settings.network.now());
  }

  close(): void {
    for (const { gaps } of this.channels) gaps?.stop();
  }

  private repeatOf({ channelId, gaps }: AheadChannel, member?: NodeId): Repeat {
    return gaps === undefined ? 'all' : this.neededRepeat(channelId, member);
  }
}
