import { copyKept } from '../../base/kept-bytes.js';
import {
  ANSWER_LANE,
  decodeWithHeader,
  encodeGroupMessage,
  type GroupMessage,
} from '../../messaging/group-messages.js';
import { isReason, type Loss } from './lost-events.js';

/** Dead letters have a lane of their own, so that they delay no event or request. */
export const DEAD_LETTER_LANE = ANSWER_LANE + 1;

/** The body of `deadLetter`: the event as for its next attempt, with the outcome in its header. */
export function encodeDeadLetter(message: GroupMessage, { reason, mayHaveRun, error, member }: Loss): Uint8Array {
  return encodeGroupMessage({ ...message, header: { ...message.header, reason, mayHaveRun, error, ranAt: member } });
}

/** Undefined if malformed. Copies the payload. */
export function decodeDeadLetter(body: Uint8Array): Loss | undefined {
  const message = decodeWithHeader(body);
  const { origin, service, reason, mayHaveRun, error, ranAt } = message?.header ?? {};
  if (message === undefined || origin === undefined || !isReason(reason)) return undefined;
  const { pattern, sequence, group, attempt, payload } = message;
  const outcome = { reason, mayHaveRun: mayHaveRun === true, attempts: attempt - 1, error, member: ranAt };
  return { pattern, sequence, group, service, origin: origin.id, payload: copyKept(payload), ...outcome };
}
