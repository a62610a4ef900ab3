import type { IncomingRequest } from '../../runtime/index.js';
import type { EventMetadata } from '../codec/event-codec.js';
import { GwyhContext } from './gwyh.context.js';

/**
 * The `@Ctx()` of a `@MessagePattern()` handler. `getOrigin()` is the caller, and `getSequence()` is always 0.
 *
 * @publicApi
 */
export class GwyhRequestContext extends GwyhContext {
  constructor(
    private readonly request: IncomingRequest,
    hops: number,
    metadata: EventMetadata,
  ) {
    super(request.name, { origin: request.from, receivedFrom: request.from.id, hops, sequence: 0 }, metadata);
  }

  /** Aborts when the caller unsubscribes, times out or is lost, or when this node closes. */
  getSignal(): AbortSignal {
    return this.request.signal;
  }
}
