import { ConflictException, Injectable, NotFoundException } from '@nestjs/common';
import { GwyhClientProxy, GwyhRecordBuilder } from 'nestjs-gwyh';
import { GwyhCache, GwyhCached, GwyhInvalidates } from 'nestjs-gwyh/cache';
import { lastValueFrom } from 'rxjs';
import { CACHE_INVALIDATE, type CacheInvalidation, EMITTED_AT, labelKey } from './cache-invalidation.js';
import { ProductStore } from './product-store.js';
import type { Product, ProductChange, ProductView } from './product.js';
import { ProductsGateway } from './products.gateway.js';

const productKey = (id: string): string => `product:${id}`;

/** Reads products through the cache, and notifies all instances of changes. */
@Injectable()
export class ProductsService {
  constructor(
    private readonly store: ProductStore,
    private readonly cache: GwyhCache,
    private readonly gossip: GwyhClientProxy,
    private readonly gateway: ProductsGateway,
  ) {}

  async find(id: string): Promise<ProductView> {
    const fromCache = this.cache.has(productKey(id));
    const product = await this.read(id);
    if (product === undefined) throw new NotFoundException(`There is no product "${id}"`);
    return { product, fromCache };
  }

  /** If the emit fails, the request fails although the product is stored. Retrying is safe. */
  async change(id: string, change: ProductChange): Promise<Product> {
    const product = await this.write(id, change);
    if (product === undefined) throw new ConflictException('The product has changed in the meantime');
    this.gateway.announce(product);
    // `GwyhCache` needs no more than the write. The labels need an event.
    await this.emitChange({ key: labelKey(id), revision: product.revision });
    return product;
  }

  @GwyhCached({ key: productKey })
  private read(id: string): Promise<Product | undefined> {
    return this.store.find(id);
  }

  @GwyhInvalidates({ keys: (id: string) => [productKey(id)] })
  private write(id: string, change: ProductChange): Promise<Product | undefined> {
    return this.store.replace(id, change);
  }

  private async emitChange(invalidation: CacheInvalidation): Promise<void> {
    const record = new GwyhRecordBuilder(invalidation)
      .setHeaders({ [EMITTED_AT]: String(process.hrtime.bigint()) })
      .build();
    // Awaiting gives errors and backpressure. It does not wait for the receivers.
    await lastValueFrom(this.gossip.emit(CACHE_INVALIDATE, record));
  }
}
