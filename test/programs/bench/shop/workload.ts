export const CONTENDERS = ['none', 'redis', 'lru', 'idle', 'gwyh', 'distribute', 'store'] as const;
export type Contender = (typeof CONTENDERS)[number];

export const REPLICAS = 3;
export const PRODUCTS = 500;
export const OFFERS_PER_PRODUCT = 20;
export const WRITE_PERCENT = 2;

/** Requests to all replicas together. Meant to leave two cores about half idle without a cache. */
export const PER_SECOND = 400;

/** A contender's turn. With longer ones, a change in the machine's speed would favour some contenders. */
export const TURN_SECONDS = 2;

/** No entry expires during the benchmark. */
export const TTL_MS = 3_600_000;

export interface PlannedRequest {
  readonly replica: number;
  readonly product: number;
  readonly isWrite: boolean;
  /** From the start of the turn. */
  readonly dueMs: number;
}

/** The requests of a turn, at random times. Their number and the share of writes are the same in every turn. */
export function planTurn(): PlannedRequest[] {
  const timesMs = Array.from({ length: PER_SECOND * TURN_SECONDS }, () => Math.random() * TURN_SECONDS * 1_000);
  return timesMs
    .toSorted((a, b) => a - b)
    .map((dueMs, i) => ({
      replica: i % REPLICAS,
      // From 1 on. The chance of product n is about proportional to 1 / n.
      product: Math.floor((PRODUCTS + 1) ** Math.random()),
      isWrite: i % (100 / WRITE_PERCENT) === 0,
      dueMs,
    }));
}
