import { MAX_CLUSTER_SIZE, type NodeId, put } from '../../engine/index.js';
import { encodePreamble, type Preamble } from './preamble-codec.js';

/** For each sender. */
const MAX_CHANNELS = 64;

interface LastMessage {
  readonly number: number;
  /** The latest time at which it can have been sent, monotonic ms. */
  readonly at: number;
}

/** What preambles said about channels that this node does not listen to. It may yet pass their senders' events on. */
export class OverheardMessages {
  /** By sender and channel. The sender that was heard last comes last. */
  private readonly senders = new Map<NodeId, Map<string, LastMessage>>();

  add(origin: NodeId, { channelId, previous, payloads }: Preamble, now: number): void {
    const channels = this.senders.get(origin) ?? new Map<string, LastMessage>();
    this.senders.delete(origin);
    put(this.senders, origin, channels, MAX_CLUSTER_SIZE);
    const number = previous.number + payloads.length;
    const at = payloads.length > 0 ? now : now - previous.ageMs;
    if (number > (channels.get(channelId)?.number ?? 0)) put(channels, channelId, { number, at }, MAX_CHANNELS);
  }

  /** For each channel, a preamble that names the sender's last known message. */
  preamblesOf(origin: NodeId, now: number): Uint8Array[] {
    return Array.from(this.senders.get(origin) ?? [], ([channelId, { number, at }]) =>
      encodePreamble({ channelId, origin, previous: { number, ageMs: now - at }, payloads: [] }),
    );
  }
}
