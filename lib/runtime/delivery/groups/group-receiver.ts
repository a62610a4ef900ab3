import type { NodeId, UnicastEvent } from '../../../engine/index.js';
import { runInCleanContext } from '../../base/async-context.js';
import { Kind, NO_BYTES } from '../../messaging/messages.js';
import type { MemberIdentity } from '../../messaging/request-types.js';
import { ANSWER_LANE, decodeGroupMessage, encodeAge, FAILED, NO_GROUP } from '../../messaging/group-messages.js';
import type { IncomingGroupEvent } from '../../directory/own-groups.js';
import type { MessagingParts } from '../../load-balancing/messaging-parts.js';

const FROM_EMITTERS = [Kind.groupRegister, Kind.groupEvent, Kind.groupCheck, Kind.groupRelease, Kind.groupWithdraw];

/** A member that has registered or sent events. */
interface Emitter {
  readonly identity: MemberIdentity;
  /** The open events. Only a followed one is answered. */
  readonly events: Map<number, 'followed' | 'released' | 'withdrawn'>;
  /** When the last answer was queued, on the engine's clock. */
  answeredAt: number;
  /** Set from the loss of its stream until its next message. */
  isGone: boolean;
}

/** Takes the events that emitters have chosen this node for, and tells them the outcome. */
export class GroupReceiver {
  readonly counters = { groupEventsReceived: 0 };
  /** Number of open events of groups. The others keep coming during a drain. */
  size = 0;
  /** When this node joined its groups. */
  joinedAt = 0;
  /** The number of events whose handlers are running, by group. */
  private readonly running = new Map<string, number>();
  private readonly emitters = new Map<NodeId, Emitter>();
  /** Set during a drain: whether each notified emitter has confirmed it. */
  private notices: Map<NodeId, boolean> | undefined;
  private isClosed = false;

  constructor(private readonly parts: MessagingParts) {
    parts.messenger.on([Kind.groupLeavingAck], ({ from }) => this.notices?.set(from, true));
    parts.messenger.on(FROM_EMITTERS, message => this.receive(message));
  }

  /** Whether a drain still waits for handlers, or for events in flight from a member that does not know of it. */
  get isDraining(): boolean {
    return this.size > 0 || [...(this.notices?.values() ?? [])].includes(false);
  }

  /** The number of emitters that may not have all answers. */
  get unackedEmitters(): number {
    const { unicast } = this.parts.engine;
    return [...this.emitters].filter(([id, { isGone, answeredAt }]) => !isGone && unicast.busySince(id) <= answeredAt)
      .length;
  }

  countRunning(group?: string): number {
    return group === undefined ? [...this.running.values()].reduce((a, b) => a + b, 0) : (this.running.get(group) ?? 0);
  }

  private receive({ from, kind, id, body }: UnicastEvent): void {
    const emitter = this.emitterOf(from);
    this.notify(from);
    if (kind === Kind.groupRegister) {
      // The engine's clock may be from before the question was sent.
      return this.answer(emitter, Kind.groupRegistered, id, encodeAge(this.parts.scheduler.now() - this.joinedAt));
    }
    if (kind === Kind.groupEvent) return this.accept(emitter, id, body);
    if (!emitter.events.has(id)) this.answer(emitter, Kind.groupUnknown, id);
    else if (kind === Kind.groupWithdraw) emitter.events.set(id, 'withdrawn');
    else if (kind === Kind.groupRelease) {
      emitter.events.set(id, 'released');
      this.answer(emitter, Kind.groupDone, id);
    }
  }

  /** Tells emitters to choose other members. Their events are still taken, so that none is moved and loses its order. */
  beginDrain(): void {
    this.notices = new Map();
    if (this.parts.services.groups.isEmpty) return;
    this.notify(this.parts.messenger.self.id);
    for (const [id, { isGone }] of this.emitters) if (!isGone) this.notify(id);
  }

  /** The stream to the member was discarded. Its events still run. */
  abandoned(id: NodeId): void {
    this.notices?.delete(id);
    const emitter = this.emitters.get(id);
    if (emitter === undefined) return;
    emitter.isGone = true;
    if (emitter.events.size === 0) this.emitters.delete(id);
  }

  /** Refuses all further events. */
  close(): void {
    this.isClosed = true;
  }

  private emitterOf(id: NodeId): Emitter {
    let emitter = this.emitters.get(id);
    if (emitter === undefined) {
      const identity = Object.freeze(this.parts.messenger.identify(id));
      this.emitters.set(id, (emitter = { identity, events: new Map(), answeredAt: -Infinity, isGone: false }));
    }
    emitter.isGone = false;
    return emitter;
  }

  private accept(emitter: Emitter, id: number, body: Uint8Array | undefined): void {
    if (emitter.events.has(id)) return;
    const { engine, messenger, settings, services } = this.parts;
    const from = emitter.identity.id;
    const message = body && decodeGroupMessage(body);
    if (message === undefined || message.payload.length > settings.maxMessageBytes) {
      engine.context.counters.drop(body !== undefined && message === undefined ? 'malformed' : 'message_refused');
      return this.answer(emitter, Kind.groupDropped, id);
    }
    const { group } = message;
    let hasBegun = false;
    const end = (kind: number, outcome?: Uint8Array): void => {
      if (hasBegun) this.running.set(group, this.countRunning(group) - 1);
      const isFollowed = emitter.events.get(id) === 'followed';
      if (!emitter.events.delete(id)) return;
      if (group !== NO_GROUP) this.size--;
      if (!emitter.isGone && isFollowed) this.answer(emitter, kind, id, outcome);
      if (emitter.isGone && emitter.events.size === 0) this.emitters.delete(from);
    };
    const event: IncomingGroupEvent = {
      from: emitter.identity,
      begin: () => {
        if (hasBegun) return true;
        hasBegun = (emitter.events.get(id) ?? 'withdrawn') !== 'withdrawn';
        if (hasBegun) this.running.set(group, this.countRunning(group) + 1);
        else end(Kind.groupDropped);
        return hasBegun;
      },
      end: hasFailed => end(Kind.groupDone, hasFailed ? FAILED : NO_BYTES),
      drop: () => end(Kind.groupDropped),
      handBack: () => {
        const isUp = from === messenger.self.id || engine.member(from)?.state === 'up';
        if (!isUp || emitter.isGone || emitter.events.get(id) !== 'followed') return false;
        end(Kind.groupRefused);
        return true;
      },
    };
    emitter.events.set(id, 'followed');
    if (group !== NO_GROUP) this.size++;
    const listener = this.isClosed ? undefined : services.groups.listenerOf(message);
    if (listener !== undefined && runInCleanContext(listener, message, event)) this.counters.groupEventsReceived++;
    else end(Kind.groupRefused);
  }

  private answer(emitter: Emitter, kind: number, id: number, body = NO_BYTES): void {
    this.parts.messenger.send(emitter.identity.id, kind, id, body, ANSWER_LANE);
    emitter.answeredAt = this.parts.engine.now;
  }

  /** During a drain, tells the member of it once. */
  private notify(id: NodeId): void {
    if (this.notices?.has(id) !== false) return;
    this.notices.set(id, false);
    this.parts.messenger.send(id, Kind.groupLeaving, 0, NO_BYTES, ANSWER_LANE);
  }
}
