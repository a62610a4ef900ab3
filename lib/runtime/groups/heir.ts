import type { MessagingParts } from '../routing/messaging-parts.js';
import { Kind, NO_BYTES } from '../messaging/messages.js';
import { DEAD_LETTER_LANE, decodeDeadLetter } from './base/dead-letter-messages.js';
import type { LossListener } from './base/lost-events.js';

type HeirParts = Pick<MessagingParts, 'engine' | 'handlers' | 'messenger' | 'shutdown'>;

/** Passes the application the dead letters of closing and departed instances of its service. Their last owners have counted them. */
export class Heir {
  constructor(private readonly parts: HeirParts & LossListener) {
    const { messenger } = parts;
    messenger.on([Kind.deadLetter], ({ from, id, body }) => {
      const answer = this.take(body);
      messenger.send(from, answer, id, NO_BYTES, DEAD_LETTER_LANE);
    });
  }

  /** Goes on taking dead letters, but announces the close: instances that close together must not count on each other. */
  announce(): void {
    const { handlers } = this.parts;
    if (this.parts.shutdown.hasReached('refusingDeadLetters') || !handlers.groups.takesDeadLetters()) return;
    // A method in a lazily loaded module has not been announced yet.
    handlers.groups.isHeir = true;
    handlers.changed();
  }

  /** Asks for no further dead letters, since the application is about to close its database. */
  resign(): void {
    const { handlers } = this.parts;
    if (!handlers.groups.isHeir) return;
    handlers.groups.isHeir = false;
    handlers.changed();
  }

  /** Returns the kind of the answer. */
  private take(body: Uint8Array | undefined): number {
    if (this.parts.shutdown.hasReached('refusingDeadLetters')) return Kind.deadLetterRefused;
    const loss = body && decodeDeadLetter(body);
    if (loss === undefined) {
      this.parts.engine.counters.drop(body === undefined ? 'message_refused' : 'malformed');
      return Kind.deadLetterDropped;
    }
    this.parts.onLoss(loss);
    return Kind.deadLetterTaken;
  }
}
