import { describeValue, GwyhError } from '../../shared/index.js';

/**
 * `emit()` or `send()` was given a value that cannot be encoded, such as a circular reference, or a function with
 * `payloads: 'strict'`. The message names the pattern and the path to the value. Nothing was sent.
 *
 * @publicApi
 */
export class GwyhEncodeError extends GwyhError {
  override readonly name = 'GwyhEncodeError';

  constructor(
    /** The pattern of the event or request. */
    public readonly pattern: string,
    problem: string,
    options?: ErrorOptions,
    action: 'emit' | 'send' = 'emit',
  ) {
    super(`Cannot ${action} ${describeValue(pattern)}: ${problem}`, options);
  }
}

/**
 * `send()` or `sendAll()` was called without the `requests` option.
 *
 * @publicApi
 */
export class GwyhEventsOnlyError extends GwyhError {
  override readonly name = 'GwyhEventsOnlyError';

  constructor() {
    super('Gwyh carries events only by default: set "requests" to true to use send(), or use emit() instead.');
  }
}
