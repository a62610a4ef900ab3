import type { ProducerSerializer } from '@nestjs/microservices';
import type { GwyhExpectedGroups } from '../../runtime/internal.js';
import type { GwyhLogger } from '../../runtime/index.js';

/** Options of a `GwyhClientProxy`. `GwyhModule` forwards the options of the same names. */
export interface GwyhClientOptions {
  /** Enables `send()` and `sendAll()`. Default: false. */
  requests?: boolean;
  /**
   * `lenient` omits functions, and fails with a `GwyhEncodeError` if a value would arrive without its data, such as a
   * Promise. `strict` also fails for a function. `json` sends every value as it is after
   * `JSON.stringify()` and `JSON.parse()`, like Nest's own transports: a `Date` arrives as a string. Default: `lenient`.
   */
  payloads?: 'lenient' | 'strict' | 'json';
  /**
   * Queue groups whose events wait for a member although no running instance has seen one: `{ mail: ['order.created'] }`,
   * or its JSON. Applies to all clients of the node. Default: none.
   */
  expectedGroups?: GwyhExpectedGroups | string;
  /** Transforms the packet `{ pattern, data, metadata }` before it is encoded. Default: none. */
  serializer?: ProducerSerializer;
  /** Default: Nest's logger, context `Gwyh`. */
  logger?: GwyhLogger;
}
