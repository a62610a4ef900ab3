import type { GwyhRecord } from './gwyh.record.js';
import type { GwyhSendOptions } from './request-calls.js';

/**
 * The data argument of `emit()` with an event map: a value or a `GwyhRecord`, optional if the value may be `undefined`.
 *
 * @publicApi
 */
export type DataArgument<Data> = undefined extends Data
  ? [data?: Data | GwyhRecord<Data>]
  : [data: Data | GwyhRecord<Data | undefined>];

/**
 * The data and options of `send()` for an entry `{ request, response }` of a request map.
 *
 * @publicApi
 */
export type RequestArguments<Entry> = [
  ...DataArgument<'request' extends keyof Entry ? Entry['request'] : undefined>,
  options?: GwyhSendOptions,
];

/**
 * The result of `send()` for an entry of a request map.
 *
 * @publicApi
 */
export type ResponseOf<Entry> = 'response' extends keyof Entry ? Entry['response'] : unknown;
