import { type NodeId, Timer } from '../../../engine/index.js';
import type { Attempt } from '../../routing/attempts.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import type { OutgoingEvent } from './outgoing-event.js';

interface Sender {
  to(member: NodeId): Iterable<Attempt<OutgoingEvent>>;
  move(attempt: Attempt<OutgoingEvent>): boolean;
}

/**
 * Moves the events that a slow link has kept from a draining member for half of `closeTimeoutMs`. They would keep the
 * member busy until it is killed. Moving them sooner would cost every burst its order.
 */
export function moveUntransmittedLater(
  parts: Pick<MessagingParts, 'scheduler' | 'shutdown'>,
  sender: Sender,
  member: NodeId,
): void {
  const timer = new Timer(() => {
    for (const attempt of sender.to(member)) {
      const { route } = attempt.call;
      if (route.query.member === undefined && route.hasResponsiveMember) sender.move(attempt);
    }
  });
  parts.scheduler.after(timer, parts.shutdown.halfTimeoutMs);
}
