import { type GwyhEngine, isLive, type NodeId, type QueuedMessage, type UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { Preambles } from '../preambles/preambles.js';
import type { EnginePump } from './pump/engine-pump.js';
import { EVENT_LANE } from './group-messages.js';
import { Kind, NO_BYTES } from './messages.js';
import type { MemberIdentity } from './request-types.js';

/** Estimated memory of a queued message to this node besides its body. */
const LOCAL_OVERHEAD_BYTES = 128;

/** The kinds that carry the application's data. */
const CALL_KINDS = new Set<number>([
  Kind.request,
  Kind.oneWay,
  Kind.reply,
  Kind.lastReply,
  Kind.groupEvent,
  Kind.groupEventWithHeader,
  Kind.groupOffer,
]);

/** The kinds that make the application go on, and so must not overtake a channel with `sendAhead`. */
const PRECEDED_KINDS = new Set<number>([...CALL_KINDS, Kind.complete, Kind.failed, Kind.groupDone, Kind.eventOutcome]);

/** The kinds that report on events. Their acks may be delayed. */
const REPORT_KINDS = new Set<number>([Kind.groupDone, Kind.eventOutcome, Kind.eventProgress]);

/**
 * Sends unicast messages to any member, this node included. The messages about one request share a lane, and so stay in
 * order: its id at the caller, and the negative id at the server. Queue groups have two lanes. All others use lane 0.
 */
export class Messenger {
  /** The limit that senders keep `queuedBytes` to. */
  readonly maxBytes: number;
  /** The messages to this node that the next callback at the end of the turn delivers. */
  private local: UnicastEvent[] | undefined;
  private localBytes = 0;
  private readonly localLanes = new Map<number, number>();
  private readonly handlers: ((message: UnicastEvent) => void)[] = [];

  constructor(
    readonly self: MemberIdentity,
    private readonly settings: NodeSettings,
    private readonly engine: GwyhEngine,
    private readonly pump: EnginePump,
    private readonly preambles: Preambles,
    private readonly hooks: { resumeWriters(): void; beforeRequest(to: NodeId): void },
  ) {
    this.maxBytes = Math.max(settings.maxSendQueueBytes, 4 * settings.maxMessageBytes, 2 ** 22);
  }

  get queuedBytes(): number {
    return this.engine.unicast.queuedBytes + this.localBytes;
  }

  queuedFor(id: NodeId): number {
    return id === this.self.id ? this.localBytes : this.engine.unicast.queuedFor(id);
  }

  queuedInLane(id: NodeId, lane: number): number {
    return id === this.self.id ? (this.localLanes.get(lane) ?? 0) : this.engine.unicast.queuedInLane(id, lane);
  }

  /** Whether large messages to the member should wait. It gets half of the queue, so that it cannot block others. */
  isCrowded(id: NodeId, moreForMember = 0, moreInTotal = 0): boolean {
    const total = this.queuedBytes + moreInTotal;
    if (total < this.maxBytes / 2) return false;
    const bytes = this.queuedFor(id) + moreForMember;
    return bytes >= this.maxBytes / 2 || (total >= this.maxBytes && bytes >= this.settings.maxMessageBytes);
  }

  /** Whether it is this node, or a member that is up or suspected. */
  isLive(id: NodeId): boolean {
    return id === this.self.id || isLive(this.engine.member(id)?.state ?? 'down');
  }

  identify(id: NodeId): MemberIdentity {
    return id === this.self.id ? this.self : { id, zone: (this.engine.member(id) ?? this.engine.peer(id))?.zone ?? '' };
  }

  /** Sets the one handler of these kinds of messages. */
  on(kinds: readonly number[], handler: (message: UnicastEvent) => void): void {
    for (const kind of kinds) this.handlers[kind] = handler;
  }

  readonly receive = (message: UnicastEvent): void => this.handlers[message.kind]?.(message);

  probe(id: NodeId): void {
    this.engine.probe(this.settings.network.now(), id);
    this.pump.drainAfterCommand();
  }

  /** Discards everything that is queued for the member. */
  abandon(id: NodeId): void {
    this.preambles.forgetMember(id);
    this.engine.abandon(this.settings.network.now(), id);
    this.pump.drainAfterCommand();
  }

  /**
   * Returns the message if it has to wait. Keeps the body of a request or a group's event, and copies any other. A request
   * follows the events that were emitted before.
   * @param isRestricted whether the message and its answers must stay in the zones of the two nodes.
   */
  send(
    to: NodeId,
    kind: number,
    id: number,
    body = NO_BYTES,
    lane = id,
    isRestricted = false,
  ): QueuedMessage | undefined {
    if (kind === Kind.request) this.hooks.beforeRequest(to);
    if (to === this.self.id) {
      this.local ??= this.beginLocal();
      this.local.push({ type: 'unicast', from: to, kind, id, body: new Uint8Array(body), length: body.length });
      const bytes = LOCAL_OVERHEAD_BYTES + body.length;
      this.localBytes += bytes;
      if (kind === Kind.reply) this.localLanes.set(lane, this.queuedInLane(to, lane) + bytes);
      return undefined;
    }
    const isGroupEvent = kind === Kind.groupEvent || kind === Kind.groupEventWithHeader;
    const queued = this.engine.send(this.settings.network.now(), to, {
      lane,
      kind,
      id,
      body,
      isStable: kind === Kind.request || isGroupEvent,
      ackDelay: REPORT_KINDS.has(kind) ? 'delayed' : 'normal',
      content: CALL_KINDS.has(kind) ? 'call' : undefined,
      isPrelude: kind === Kind.groupRegister || kind === Kind.groupRegistered,
      isRestricted,
      behind: kind === Kind.request ? EVENT_LANE : undefined,
      preambles: PRECEDED_KINDS.has(kind) ? this.preambles.takeForMember(to) : undefined,
    });
    this.pump.drainAfterSend(isGroupEvent ? body.length : undefined);
    return queued;
  }

  /** Call before passing on another node's event in the lane, so that the event does not overtake its channels. */
  sendPreamblesOf(emitter: NodeId, to: NodeId, lane: number): void {
    if (to === this.self.id) return;
    for (const preamble of this.preambles.of(emitter)) this.send(to, Kind.preamble, 0, preamble, lane);
  }

  /** Sends an empty message that nobody waits for. Its ack can then travel with the member's next data. */
  sendUnawaited(to: NodeId, kind: number, id: number, lane: number): void {
    if (to === this.self.id) return void this.send(to, kind, id, NO_BYTES, lane);
    const message = { lane, kind, id, body: NO_BYTES, isStable: true, ackDelay: 'deferred' } as const;
    this.engine.send(this.settings.network.now(), to, message);
    this.pump.drainAfterSend();
  }

  /** Calls back at the end of the turn: after the messages to this node so far, and before later ones. */
  afterLocalMessages(callback: () => void): void {
    this.local = undefined;
    this.settings.network.endOfTurn(callback);
  }

  private beginLocal(): UnicastEvent[] {
    const messages: UnicastEvent[] = [];
    this.settings.network.endOfTurn(() => this.deliverLocal(messages));
    return messages;
  }

  private deliverLocal(messages: readonly UnicastEvent[]): void {
    if (this.local === messages) this.local = undefined;
    this.localBytes = 0;
    if (this.localLanes.size > 0) this.localLanes.clear();
    for (const message of messages) this.pump.handlers.deliver(this.receive, message, undefined);
    this.hooks.resumeWriters();
  }
}
