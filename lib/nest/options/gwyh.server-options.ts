import type { ConsumerDeserializer } from '@nestjs/microservices';
import type { GwyhLogger } from '../../runtime/index.js';

/** Options of a `GwyhServer`. `GwyhModule` forwards the options of the same names. */
export interface GwyhServerOptions {
  /**
   * Total time in milliseconds that shutdown waits for running requests and event handlers, counted from when the HTTP
   * server stops accepting requests. Before that, a backlog that waits only for the CPU gets half of this time, and at
   * least 5 s. Default: 10,000, and no limit for a backlog of events.
   */
  gracePeriodMs?: number;
  /**
   * How many events of each pattern are handled at a time, 1 to 1,000,000,000. The others wait in the backlog, in order,
   * where events of other patterns can overtake them.
   * Default: 10,000, exceeded gradually while none of them finishes.
   */
  concurrency?: number;
  /**
   * Memory for events that wait for a handler, 65,536 to 4,294,967,296 bytes. Beyond it, events are dropped and `missed` is
   * raised. Queue groups get the same amount again. So does each channel, but at least 64 MiB. Default: 67,108,864.
   */
  maxHandlerBacklogBytes?: number;
  /** Whether `@MessagePattern()` handlers are served. Default: false. */
  requests?: boolean;
  /**
   * `lenient` omits functions, and fails a request whose reply would arrive without its data, such as a Promise in an
   * object. `strict` also fails for a function. `json` sends every reply as it is
   * after `JSON.stringify()` and `JSON.parse()`. Default: `lenient`.
   */
  payloads?: 'lenient' | 'strict' | 'json';
  /** Whether `*` and `>` in handler patterns are wildcards, as in NATS. Default: true. */
  wildcards?: boolean;
  /**
   * The queue group of every event handler that sets no `queue` of its own. One member of a group handles each event.
   * Default: false, so that every instance does.
   */
  queue?: string | false;
  /**
   * How often an event may run in all, 1 to 100, for each handler in a queue group that sets no `attempts` of its own.
   * Above 1, those handlers must be safe to repeat. Default: 1.
   */
  attempts?: number;
  /**
   * The pause between attempts starts at `initialMs`, and doubles up to `maxMs`. A handler's own `backoff` overrides
   * either value. Default: 250 and 30,000 ms.
   */
  backoff?: { initialMs?: number; maxMs?: number };
  /** Transforms the decoded `{ pattern, data, metadata }` before it is handled. Default: none. */
  deserializer?: ConsumerDeserializer;
  /** Default: Nest's logger, context `Gwyh`. */
  logger?: GwyhLogger;
}
