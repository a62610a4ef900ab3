import { BaseRpcContext } from '@nestjs/microservices';
import type { BroadcastMeta, NodeId } from '../../runtime/index.js';
import { groupEventId, ORDERING_KEY_HEADER } from '../../runtime/internal.js';
import type { EventMetadata } from '../codec/event-codec.js';
import { withoutOrderingKey } from '../codec/ordering-key-header.js';

/**
 * What `GwyhContext.getArgs()` returns.
 *
 * @publicApi
 */
export type GwyhContextArgs = [pattern: string, meta: BroadcastMeta, metadata: EventMetadata];

/** Describes an event for a queue group or a service. Such events have a sequence of their own. */
export interface AttemptMeta extends BroadcastMeta {
  readonly attempt?: number;
}

/**
 * Information about a received event: `@Ctx() context: GwyhContext`.
 *
 * With Nest 12 and `strict`, `@EventPattern('a')` accepts handlers of exactly one parameter, because its overload for
 * typed event maps is tried first. Write `@EventPattern<string>('a')` on handlers that also take the context.
 *
 * @publicApi
 */
export class GwyhContext extends BaseRpcContext<GwyhContextArgs> {
  constructor(
    private readonly pattern: string,
    private readonly meta: BroadcastMeta,
    private readonly metadata: EventMetadata,
  ) {
    // Interceptors read the protected `args` directly, because their context is untyped. A test may omit the metadata.
    super([pattern, meta, metadata && withoutOrderingKey(metadata)]);
  }

  override getArgByIndex(index: number): GwyhContextArgs[number] | undefined {
    return this.getArgs()[index];
  }

  /** The pattern of the event; for an object pattern its normalised text, keys sorted. */
  getPattern(): string {
    return this.pattern;
  }

  /** The node that emitted the event. `zone` is undefined until this node has learned it. */
  getOrigin(): { readonly id: NodeId; readonly zone: string | undefined } {
    return this.meta.origin;
  }

  /** The number of network hops the event took; 0 for this node's own events. At most 1 in a queue group or a request. */
  getHops(): number {
    return this.meta.hops;
  }

  /** The id of the node that forwarded the event to this one. In a queue group or a request, that of its origin. */
  getReceivedFrom(): NodeId {
    return this.meta.receivedFrom;
  }

  /** A number that increases with each event from the same origin, not always by one. */
  getSequence(): number {
    return this.meta.sequence;
  }

  /** Counts the runs of an event from 1. Only a handler with `attempts` sees a higher number. */
  getAttempt(): number {
    return (this.meta as AttemptMeta).attempt ?? 1;
  }

  /** An opaque id that is new for each `emit()`, and the same in every attempt. It does not identify a request. */
  getEventId(): string {
    const { origin, sequence, attempt }: AttemptMeta = this.meta;
    return attempt === undefined ? `${origin.id}:${sequence}` : groupEventId(origin.id, sequence);
  }

  /** The key from `GwyhRecordBuilder.setKey()`, a number as its text. Undefined if there is none. */
  getKey(): string | undefined {
    return this.metadata[ORDERING_KEY_HEADER];
  }

  /** Headers of the {@link GwyhRecord} and metadata of the dispatch hook; an empty object when there are none. */
  getHeaders(): EventMetadata {
    return withoutOrderingKey(this.metadata);
  }

  /** An alias of {@link getHeaders}, with the name that Nest's own contexts use. */
  getMetadata(): EventMetadata {
    return withoutOrderingKey(this.metadata);
  }
}
