import { isError } from '../codec/event-types.js';

/** The message that Nest substitutes after logging an error other than an RpcException. */
const ALREADY_LOGGED = 'Internal server error';

/**
 * Whether Nest has logged an event handler's error. Nest 12 logs all of them. Nest 11 silently drops an RpcException,
 * which includes rejections by guards.
 */
export function nestReportsHandlerErrors(server: object, error: unknown): boolean {
  // Nest replaces a logged error with a plain object, so an Error was thrown by a filter or after the filters.
  if (isError(error)) return false;
  if ('propagatesEventHandlerErrors' in server) return true;
  return typeof error === 'object' && error !== null && 'message' in error && error.message === ALREADY_LOGGED;
}
