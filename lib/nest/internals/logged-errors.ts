import { isError } from '../codec/event-types.js';

/** The message that Nest substitutes after logging an error other than an RpcException. */
const ALREADY_LOGGED = 'Internal server error';

/** Nest 12 logs all errors of event handlers. Nest 11 drops an RpcException, which includes rejections by guards. */
export function nestReportsHandlerErrors(server: object, error: unknown): boolean {
  // Nest replaces a logged error with a plain object, so an Error was thrown by a filter or after the filters.
  if (isError(error)) return false;
  if ('propagatesEventHandlerErrors' in server) return true;
  return typeof error === 'object' && error !== null && 'message' in error && error.message === ALREADY_LOGGED;
}
