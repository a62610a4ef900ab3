import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import { isError } from './event-types.js';

/** The value as Nest's own transports deliver it. Throws a GwyhEncodeError if JSON cannot hold it. */
export function toJsonValue(pattern: string, data: unknown, action: 'emit' | 'send'): unknown {
  try {
    // As a property, like in Nest's packet, so that `undefined` and functions need no case of their own.
    return (JSON.parse(JSON.stringify({ data })) as { data?: unknown }).data;
  } catch (cause) {
    const reason = isError(cause) ? cause.message.replace(/\s+/g, ' ') : 'a getter or toJSON() threw';
    const problem = `"payloads" is "json", and JSON.stringify() failed: ${reason}. Convert the value, or give it a toJSON().`;
    throw new GwyhEncodeError(pattern, problem, { cause }, action);
  }
}
