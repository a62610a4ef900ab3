import { Controller, Get, Query } from '@nestjs/common';
import { Ctx, EventPattern, Payload } from '@nestjs/microservices';
import { GwyhContext } from 'nestjs-gwyh';
import { CACHE_INVALIDATE, type CacheInvalidation, EMITTED_AT } from './cache-invalidation.js';
import { InvalidationLog, type InvalidationReceived } from './invalidation-log.js';

/** A plain event handler. It records each arrival; an application with a cache of its own would drop the key here. */
@Controller('invalidations')
export class InvalidationsController {
  constructor(private readonly log: InvalidationLog) {}

  // Without <string>, Nest 12 picks an overload that does not allow a context parameter.
  @EventPattern<string>(CACHE_INVALIDATE)
  invalidate(@Payload() { productId, revision }: CacheInvalidation, @Ctx() context: GwyhContext): void {
    const now = process.hrtime.bigint();
    this.log.add({
      productId,
      revision,
      from: context.getOrigin().id,
      hops: context.getHops(),
      afterMs: Number(now - BigInt(context.getHeaders()[EMITTED_AT] ?? now)) / 1e6,
    });
  }

  @Get()
  received(@Query('revision') revision?: string): readonly InvalidationReceived[] {
    return revision === undefined ? this.log.all() : this.log.ofRevision(revision);
  }
}
