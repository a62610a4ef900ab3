import type { MemberEvent, NodeId, PathState, UnicastEvent } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { Kind, NO_BYTES } from '../../messaging/messages.js';
import type { Services } from '../../directory/services.js';
import { type EmitterParts, GroupEmitter } from './group-emitter.js';
import { decodeAge, decodeVacancies, EVENT_LANE } from '../../messaging/group-messages.js';
import { GroupReceiver } from './group-receiver.js';
import { GroupSender } from './group-sender.js';
import { LostEvents } from './lost-events.js';
import { ServiceEmitter } from './service-emitter.js';

/** Connects the parts that implement queue groups on a running node. See docs/internals/protocol/queue-groups.md. */
export class QueueGroups {
  readonly emitter: GroupEmitter;
  readonly services: ServiceEmitter;
  private readonly sender: GroupSender;
  readonly receiver: GroupReceiver;
  private readonly lost: LostEvents;

  constructor(
    settings: NodeSettings,
    private readonly parts: EmitterParts,
    { groups: own, meters }: Services,
  ) {
    const { engine, messenger, scheduler } = parts;
    this.lost = new LostEvents(settings.logger, scheduler, meters, parts.onLoss);
    this.sender = new GroupSender(parts, this.lost, settings.requestTimeoutMs, group =>
      this.receiver.countRunning(group),
    );
    this.emitter = new GroupEmitter(settings, parts, this.sender, this.lost);
    this.receiver = new GroupReceiver(engine, messenger, scheduler, own, settings.maxMessageBytes);
    this.services = new ServiceEmitter(
      settings.requestTimeoutMs,
      parts,
      { groups: own, meters },
      this.emitter,
      this.sender,
      this.lost,
    );
    own.onPlainChange = () => this.services.memberChanged(messenger.self.id);
    own.onChange = () => {
      this.receiver.joinedAt = scheduler.now();
      this.profileChanged(messenger.self.id);
    };
    own.onChange();
  }

  get metrics(): Record<string, number> {
    const { sender, receiver, lost } = this;
    return {
      ...sender.counters,
      ...receiver.counters,
      ...lost.counters,
      groupEventsPending: this.pending,
      groupEventsInBackoff: sender.backoffs.size,
    };
  }

  /** The number of this node's unfinished events. */
  get pending(): number {
    return this.sender.size + this.services.waiting;
  }

  /** Whether a drain still has to wait for events or their handlers. */
  get isDraining(): boolean {
    return this.receiver.size > 0 || this.receiver.isAwaitingEmitters;
  }

  /** Returns false if the message is not about queue groups. */
  receive(message: UnicastEvent): boolean {
    switch (message.kind) {
      case Kind.groupRegister:
      case Kind.groupEvent:
      case Kind.groupCheck:
      case Kind.groupRelease:
      case Kind.groupWithdraw:
      case Kind.groupLeavingAck:
        this.receiver.receive(message);
        return true;
      case Kind.groupRegistered:
        this.sender.registrations.confirm(message.from);
        this.emitter.learnAge(message.from, decodeAge(message.body), message.id);
        this.sender.wake();
        return true;
      case Kind.groupDone:
      case Kind.groupRefused:
      case Kind.groupDropped:
      case Kind.groupUnknown:
        this.sender.receive(message);
        if (message.kind === Kind.groupRefused) this.services.wake();
        return true;
      case Kind.groupsVacant:
        this.emitter.learnVacancies(decodeVacancies(message.body), this.parts.scheduler.now());
        return true;
      case Kind.groupLeaving:
        this.parts.reachability.markDraining(message.from);
        this.parts.router.invalidate();
        this.parts.messenger.send(message.from, Kind.groupLeavingAck, 0, NO_BYTES, EVENT_LANE);
        return true;
      default:
        return false;
    }
  }

  /** Must be called after the router was invalidated for a member's profile, or this node's. */
  profileChanged(id: NodeId): void {
    this.emitter.memberChanged(id);
    this.services.memberChanged(id);
    this.sender.wake();
  }

  memberChanged({ type, member }: MemberEvent): void {
    this.profileChanged(member.id);
    if (type !== 'down') return;
    this.sender.withdrawFrom(member.id);
    this.sender.retryFrom(member.id);
  }

  pathChanged(id: NodeId, state: PathState): void {
    if (state === 'responsive') this.profileChanged(id);
    if (state !== 'cut') return;
    this.emitter.learnAge(id);
    this.sender.withdrawFrom(id);
  }

  /** The stream to the member was discarded. */
  abandoned(id: NodeId): void {
    this.receiver.abandoned(id);
    this.sender.abandoned(id);
    this.services.wake();
    this.emitter.learnAge(id);
  }

  /** Call before a request to the member, so that it does not overtake the first events to that member. */
  precede(to: NodeId): void {
    this.sender.precede(to);
  }

  beginDrain(): void {
    this.profileChanged(this.parts.messenger.self.id);
    this.receiver.beginDrain();
  }

  /** Takes no more events, and has members confirm this node's own. */
  beginHandover(): void {
    this.receiver.close();
    this.sender.beginHandover();
  }

  /** What a closing node still waits for: its events, its answers, and the profiles that name the groups. */
  countUnconfirmed(now: number): number {
    return this.pending + this.receiver.unackedEmitters + Number(this.emitter.fetchMissingGroups(now));
  }

  /** Counts and logs the events that no member has confirmed. */
  stop(): void {
    this.emitter.stop();
    this.giveUpEvents();
  }

  giveUpEvents(): void {
    this.services.stop();
    this.sender.stop();
    this.lost.flush();
  }
}
