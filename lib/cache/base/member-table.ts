import { LRUCache } from 'lru-cache';
import type { MemberId } from './invalidation.js';

/** Twice the largest cluster, since a deploy replaces every member. */
const MAX_MEMBERS = 20_000;

/** Creates a bounded table of members, in which each step costs the same at any size. */
export function createMemberTable<Row extends {}>(): LRUCache<MemberId, Row> {
  // `max` would allocate all rows up front.
  return new LRUCache({ maxSize: MAX_MEMBERS, sizeCalculation: () => 1 });
}
