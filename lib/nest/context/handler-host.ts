import type { ConsumerDeserializer } from '@nestjs/microservices';
import type { Log } from '../../shared/index.js';
import type { GracePeriod } from '../options/grace-period.js';
import type { GwyhContext } from './gwyh.context.js';

/** What the handlers of events, queue groups and requests need from their server. */
export interface HandlerHost {
  readonly logger: Log;
  readonly deserializer: ConsumerDeserializer | undefined;
  readonly payloads: 'lenient' | 'strict' | 'json';
  readonly concurrency: number | undefined;
  readonly maxHandlerBacklogBytes: number;
  readonly gracePeriod: GracePeriod;
  /** Calls `run` between the server's processing hooks. */
  withHooks(context: GwyhContext, run: () => Promise<void>): unknown;
}
