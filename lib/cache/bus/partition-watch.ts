import type { GwyhNode } from '../../runtime/index.js';
import { connectivityOf } from '../../runtime/node-internals.js';

/**
 * Tells a cache whether instances may be running whose invalidations do not arrive. The node keeps that state from its
 * start, so a watch can be created at any time, and needs no closing. See "Partitions" in docs/reference/cache.md.
 */
export class PartitionWatch {
  private connectivity: { readonly isPartitioned: boolean } | undefined;

  constructor(private readonly node: GwyhNode) {}

  /** Read on every hit, so it asks no clock. */
  get isPartitioned(): boolean {
    this.connectivity ??= connectivityOf(this.node);
    return this.connectivity?.isPartitioned ?? false;
  }
}
