import { Injectable, NotFoundException } from '@nestjs/common';
import { GwyhNode, OnGwyhMissed } from 'nestjs-gwyh';
import { labelKey } from './cache-invalidation.js';
import { ProductStore } from './product-store.js';
import type { Label, LabelView } from './product.js';

/** A cache made by hand, which the event `cache.invalidate` keeps current. `GwyhCache` does all of this for you. */
@Injectable()
export class PriceLabels {
  /** Holds promises, so that an invalidation also drops a load that is still running. */
  private readonly labels = new Map<string, Promise<Label>>();

  constructor(
    private readonly store: ProductStore,
    node: GwyhNode,
  ) {
    // Events from before the join do not arrive.
    node.on('ready', () => this.flush());
    // An instance may have crashed between a write and its event.
    node.on('down', () => this.flush());
  }

  async find(id: string): Promise<LabelView> {
    const key = labelKey(id);
    const cached = this.labels.get(key);
    if (cached !== undefined) return { label: await cached, fromCache: true };
    const loading = this.load(id);
    this.labels.set(key, loading);
    loading.catch(() => this.drop(key));
    return { label: await loading, fromCache: false };
  }

  drop(key: string): void {
    this.labels.delete(key);
  }

  @OnGwyhMissed()
  flush(): void {
    this.labels.clear();
  }

  private async load(id: string): Promise<Label> {
    const product = await this.store.find(id);
    if (product === undefined) throw new NotFoundException(`There is no product "${id}"`);
    return { text: `${product.name}: ${(product.priceCents / 100).toFixed(2)}`, revision: product.revision };
  }
}
