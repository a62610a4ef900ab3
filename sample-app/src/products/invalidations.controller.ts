import { Controller, Get, Query } from '@nestjs/common';
import { Ctx, EventPattern, Payload } from '@nestjs/microservices';
import { GwyhContext } from 'nestjs-gwyh';
import { CACHE_INVALIDATE, type CacheInvalidation, EMITTED_AT } from './cache-invalidation.js';
import { InvalidationLog, type InvalidationReceived } from './invalidation-log.js';
import { PriceLabels } from './price-labels.js';

/** A plain event handler. It drops the key, and records the arrival for the demo. */
@Controller('invalidations')
export class InvalidationsController {
  constructor(
    private readonly labels: PriceLabels,
    private readonly log: InvalidationLog,
  ) {}

  // Without <string>, Nest 12 picks an overload that does not allow a context parameter.
  @EventPattern<string>(CACHE_INVALIDATE)
  invalidate(@Payload() { key, revision }: CacheInvalidation, @Ctx() context: GwyhContext): void {
    this.labels.drop(key);
    const now = process.hrtime.bigint();
    this.log.add({
      key,
      revision,
      from: context.getOrigin().id,
      hops: context.getHops(),
      afterMs: Number(now - BigInt(context.getHeaders()[EMITTED_AT] ?? now)) / 1e6,
    });
  }

  @Get()
  received(@Query('key') key?: string): readonly InvalidationReceived[] {
    return key === undefined ? this.log.all() : this.log.ofKey(key);
  }
}
