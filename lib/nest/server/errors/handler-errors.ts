import { inspect } from 'node:util';
import { isError } from '../../codec/event-types.js';

/** Maximum logged length of error details, which often contain the whole rejected event. */
const MAX_DETAIL = 2_000;

export function describeHandlerError(error: unknown): string {
  if (isError(error)) return error.stack ?? error.message;
  const hasMessage = typeof error === 'object' && error !== null && 'message' in error;
  return describeDetail(hasMessage && typeof error.message === 'string' ? error.message : error);
}

/** Returns a string as it is and inspects any other value on one line. Truncates both. */
export function describeDetail(detail: unknown): string {
  const limits = { depth: 4, maxArrayLength: 20, maxStringLength: 500, compact: true, breakLength: Infinity };
  return (typeof detail === 'string' ? detail : inspect(detail, limits)).slice(0, MAX_DETAIL);
}
