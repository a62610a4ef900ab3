import { readUint, writeUint } from '../../../engine/index.js';
import { encodeFailure, type HandlerFailure } from '../../messaging/group-messages.js';
import { NO_BYTES } from '../../messaging/messages.js';

/** In the order of their codes. `refused`: the replica has no handler for the event, or is closing. */
const OUTCOMES = ['done', 'failed', 'dropped', 'refused'] as const;

/** What became of an event for one service at a replica. */
export type HandlerOutcome = (typeof OUTCOMES)[number];

const SEQUENCE_BYTES = 6;

/** A replica's answer to `eventCheck`, in sequences of the emitter's log. */
export interface Status {
  /** No further event up to this one will reach the handlers. */
  readonly delivered: number;
  /** The first event whose handlers have not ended. */
  readonly oldestOpen: number | undefined;
}

/** A failure is encoded as in `groupDone`, whose first byte is the code of `failed`. */
export function encodeOutcome(outcome: HandlerOutcome | HandlerFailure): Uint8Array {
  if (typeof outcome !== 'string') return encodeFailure(outcome);
  return outcome === 'done' ? NO_BYTES : Uint8Array.of(OUTCOMES.indexOf(outcome));
}

/** A code of a later release counts as a failure. */
export function decodeOutcome(body = NO_BYTES): HandlerOutcome {
  return OUTCOMES[body[0] ?? 0] ?? 'failed';
}

export function encodeStatus({ delivered, oldestOpen = 0 }: Status): Uint8Array {
  const body = new Uint8Array(2 * SEQUENCE_BYTES);
  writeUint(body, 0, SEQUENCE_BYTES, delivered);
  writeUint(body, SEQUENCE_BYTES, SEQUENCE_BYTES, oldestOpen);
  return body;
}

/** Undefined if malformed. */
export function decodeStatus(body = NO_BYTES): Status | undefined {
  if (body.length < 2 * SEQUENCE_BYTES) return undefined;
  const oldestOpen = readUint(body, SEQUENCE_BYTES, SEQUENCE_BYTES) || undefined;
  return { delivered: readUint(body, 0, SEQUENCE_BYTES), oldestOpen };
}
