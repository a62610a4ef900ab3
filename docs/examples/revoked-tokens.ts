import { Injectable, Logger } from '@nestjs/common';
import { GwyhCache, GwyhUnconfirmedError } from 'nestjs-gwyh/cache';
import { DurableValues } from './durable-values'; // add .js in an ES module project

@Injectable()
export class RevokedTokens {
  constructor(
    private readonly values: DurableValues,
    private readonly cache: GwyhCache,
  ) {}

  has(id: string): Promise<boolean> {
    // Cache false rather than null: any write method that fails can drop the cached nulls.
    return this.cache.wrap(`revoked:${id}`, async () => (await this.values.get(`revoked:${id}`)) !== null);
  }

  /** Resolves when every instance refuses the token, or after a second if one does not answer. */
  async add(id: string, tokenExpiresAt: Date) {
    // The extra minute covers instances whose clock is behind.
    await this.values.set(`revoked:${id}`, '', tokenExpiresAt.getTime() - Date.now() + 60_000);
    try {
      await this.cache.invalidate(`revoked:${id}`, { confirm: true, timeoutMs: 1_000 });
    } catch (error) {
      if (!(error instanceof GwyhUnconfirmedError)) throw error;
      // The revocation is stored. The silent instance has crashed, or gets the invalidation when it is back.
      Logger.warn(error.message, RevokedTokens.name);
    }
  }
}
