import { readPattern, readReplyData, writeEvent } from './event-codec.js';

export { NEST_NAMESPACE as NAMESPACE } from '../../shared/index.js';

// A request is encoded like an event. So is a reply, with one of these in place of the pattern.
export const VALUE = 'reply';
export const ERROR = 'error';

/** Returns the handler's value, or throws its error. */
export function decodeReply(payload: Uint8Array): unknown {
  if (payload.length === 0) return undefined;
  const pattern = readPattern(payload, 0, payload.length);
  const data = readReplyData();
  // Nest's client takes a falsy error for a value.
  if (pattern !== VALUE) throw data || new Error(`The handler failed with ${String(data)}.`);
  return data;
}

const ERROR_PREFIX = writeEvent(ERROR, null).slice(0, -1);

/** Whether `decodeReply()` would throw the handler's error. */
export function isErrorReply(payload: Uint8Array): boolean {
  // The first byte is the envelope's length.
  for (let i = 1; i < ERROR_PREFIX.length; i++) if (payload[i] !== ERROR_PREFIX[i]) return false;
  return true;
}
