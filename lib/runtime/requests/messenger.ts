import type { GwyhEngine, NodeId, UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { EnginePump } from '../engine-pump.js';
import { NO_BYTES } from './messages.js';
import type { MemberIdentity } from './request-types.js';

/** Estimated memory of a queued message to this node besides its body. */
const LOCAL_OVERHEAD_BYTES = 128;

/** Sends unicast messages to any member, this node included. */
export class Messenger {
  /** Limit of `queuedBytes`. */
  readonly maxBytes: number;
  private local: UnicastEvent[] = [];
  private localBytes = 0;

  constructor(
    readonly self: MemberIdentity,
    private readonly settings: NodeSettings,
    private readonly engine: GwyhEngine,
    private readonly pump: EnginePump,
    private readonly receiver: { receive(message: UnicastEvent): void; resumeWriters(): void },
  ) {
    this.maxBytes = Math.max(settings.maxSendQueueBytes, 4 * settings.maxMessageBytes, 2 ** 22);
  }

  get queuedBytes(): number {
    return this.engine.unicast.queuedBytes + this.localBytes;
  }

  queuedFor(id: NodeId): number {
    return id === this.self.id ? this.localBytes : (this.engine.unicast.progressOf(id)?.queuedBytes ?? 0);
  }

  /** Whether a reply to the member no longer fits. One member gets half of the queue, so that it cannot block others. */
  isFull(id: NodeId): boolean {
    return this.exceeds(id, this.maxBytes / 2, this.maxBytes);
  }

  /** Whether messages that can wait should. The rest of the queue is kept for replies that cannot. */
  isCrowded(id: NodeId): boolean {
    return this.exceeds(id, this.maxBytes / 4, (3 * this.maxBytes) / 4);
  }

  identify(id: NodeId): MemberIdentity {
    return id === this.self.id ? this.self : { id, zone: (this.engine.member(id) ?? this.engine.peer(id))?.zone ?? '' };
  }

  /** Copies the body. Returns the message's offset in the stream to the member. */
  send(to: NodeId, kind: number, id: number, body = NO_BYTES): number {
    if (to === this.self.id) {
      if (this.local.length === 0) this.settings.network.endOfTurn(this.deliverLocal);
      this.local.push({ type: 'unicast', from: to, kind, id, body: new Uint8Array(body), length: body.length });
      this.localBytes += LOCAL_OVERHEAD_BYTES + body.length;
      return 0;
    }
    const offset = this.engine.send(this.pump.timeOfMessage(), to, kind, id, body);
    this.pump.drainAfterReactions();
    return offset;
  }

  private exceeds(id: NodeId, memberBytes: number, totalBytes: number): boolean {
    const { queuedBytes } = this;
    return queuedBytes >= memberBytes && (queuedBytes >= totalBytes || this.queuedFor(id) >= memberBytes);
  }

  private readonly deliverLocal = (): void => {
    const messages = this.local;
    this.local = [];
    this.localBytes = 0;
    for (const message of messages) this.receiver.receive(message);
    this.receiver.resumeWriters();
  };
}
