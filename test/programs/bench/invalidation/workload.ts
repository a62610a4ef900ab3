/** What is compared: `redis` is Nest's Redis transport with lru-cache, and `bentocache` has its Redis bus. */
export const CONTENDERS = ['gwyh', 'redis', 'bentocache'] as const;
export type Contender = (typeof CONTENDERS)[number];

/** Whose hits are timed. bentocache serializes the values in its memory layer unless that is turned off. */
export const HIT_CACHES = ['gwyh', 'lru-cache', 'bentocache', 'bentocache-plain'] as const;
export type HitCache = (typeof HIT_CACHES)[number];

/** How an application reads. `store` and `redis` are behind cache-manager, and lru-cache is the yardstick. */
export const NEST_READERS = ['decorator', 'lru-cache', 'store', 'redis'] as const;
export type NestReader = (typeof NEST_READERS)[number];

export const VALUE_KINDS = ['small', 'list'] as const;
export type ValueKind = (typeof VALUE_KINDS)[number];
export const LIST_ROWS = 50;

/** The caches that give each reader its own value with their default options, and the sizes of those values. */
export const COPYING_CACHES = ['gwyh', 'decorator', 'bentocache'] as const;
export type CopyingCache = (typeof COPYING_CACHES)[number];
export const ROW_COUNTS = [1, 20, 1_000] as const;

/** The rows of a deeply frozen table, whose hit is compared with that of one such row. */
export const TABLE_ROWS = 50_000;

/** `frozen` rows still hold a date, so they are copied. A `table` has a number instead, and is shared. */
export type RowForm = 'plain' | 'frozen' | 'table';

export const REPLICAS = 8;

/** In the rows with a delay: the replicas, and the time from any host to another. */
export const DELAYED_REPLICAS = 3;
export const DELAY_MS = 1;

/** Invalidations of each replica. */
export const PER_SECOND = 4;

/** No entry expires during a benchmark. */
export const TTL_MS = 86_400_000;

const FIRST_ID = 1_000_000;

export function keyOf(id: number): string {
  return `product:${FIRST_ID + id}`;
}

/** Reverses `keyOf()`, whatever prefix a cache has added. */
export function idOf(key: string): number {
  return Number(key.slice(key.lastIndexOf(':') + 1)) - FIRST_ID;
}

export function valueOf(id: number): object {
  return { id, name: `Product ${id}`, price: 19.99, isAvailable: true };
}

export function listOf(id: number): object {
  return Array.from({ length: LIST_ROWS }, (_, row) => valueOf(id + row));
}

/** What a query returns: one row, or an array of them. Each has ten fields, with a date and an array. */
export function rowsOf(id: number, count: number, form: RowForm): object {
  const lock = form === 'plain' ? <Part>(part: Part) => part : Object.freeze;
  const rows = Array.from({ length: count }, (_, row) =>
    lock({
      ...valueOf(id + row),
      sku: `SKU-${id + row}`,
      stock: row,
      shopId: 7,
      discount: null,
      createdAt: form === 'table' ? 1_700_000_000_000 + row : new Date(1_700_000_000_000 + row),
      tags: lock(['new', 'sale']),
    }),
  );
  return count === 1 ? rows[0]! : lock(rows);
}
