import type { NodeId } from '../../../engine/index.js';
import { Supports } from '../../routing/directory/features.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import { EVENT_LANE } from '../../messaging/group-messages.js';
import { Kind } from '../../messaging/messages.js';
import type { DeadLetterHold } from './dead-letter-hold.js';
import type { HandOver } from './hand-over.js';

/** Tells the members that adopt a closing node's events where their dead letters go, and warns of those that drop them. */
export class HeirIntroductions {
  /** The members that were sent `deadLettersTo`. */
  private readonly introduced = new Set<NodeId>();
  private hasWarned = false;

  constructor(
    private readonly parts: MessagingParts,
    private readonly hold: DeadLetterHold,
  ) {}

  /** Names the service for the dead letters. The profile does too, but that of a short script may not have spread. */
  sendTo(member: NodeId): void {
    if (this.introduced.has(member) || !this.hold.appliesTo(member) || !this.hold.forwards(member)) return;
    this.introduced.add(member);
    const { messenger, handlers } = this.parts;
    messenger.send(member, Kind.deadLettersTo, 0, Buffer.from(handlers.name.service), EVENT_LANE);
  }

  /** The stream to the member was discarded, perhaps with the introduction. */
  abandoned(member: NodeId): void {
    this.introduced.delete(member);
  }

  handedOver({ member, events }: HandOver): void {
    const { directory, handlers, settings, labels } = this.parts;
    if (this.hasWarned || this.hold.forwards(member)) return;
    if (Supports.deadLetters(directory.profileOf(member).catalog.handling)) return;
    const isForHeir = events.some(({ header }) => header?.deadLettersTo !== undefined);
    if (!isForHeir && !handlers.groups.takesDeadLetters()) return;
    this.hasWarned = true;
    settings.logger.warn(
      'GWYH_GROUP_MEMBER_OUTDATED',
      `Unfinished events were handed over to ${labels.nameOf(member)}, which runs release 0.7.0 or earlier. If one ` +
        "fails there, the emitter's service gets no dead letter, and only that member logs the failure. Upgrade the " +
        'members of the queue group, or give them an @OnGwyhUndelivered() method.',
    );
  }
}
