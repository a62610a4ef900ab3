import {
  GwyhArgumentError,
  type GwyhLogger,
  GwyhOptionsError,
  type OptionParser,
  optionParsers,
  type ParsedOptions,
} from '../runtime/index.js';

const { boolean, delay, integer, lifetime, string, timeout } = optionParsers;

/** As in the node's options, numbers and booleans may be strings, such as `'5m'` or `'true'`. */
interface CommonOptions {
  /** Beyond this many entries, the least recently used one is evicted. Default: 10,000. */
  maxEntries?: number | string;
  /** A load that has run for this many milliseconds is presumed to have failed. Default: 60,000. */
  maxLoadMs?: number | string;
  /** Whether to cache nothing while the node is not ready, which includes a lone instance. Default: false. */
  bypassWhenIsolated?: boolean | string;
  /** Receives warnings, for example about invalidations that could not be sent. Default: the console. */
  logger?: Pick<GwyhLogger, 'warn'>;
}

/**
 * Options of a `GwyhKeyvStore`. Numbers and booleans may be strings, such as `'5m'` or `'true'`.
 *
 * @publicApi
 */
export interface GwyhKeyvStoreOptions extends CommonOptions {
  /** Whether `set()` drops the copies of other instances that differ. If false, invalidate with `del()`. Default: true. */
  invalidateOnSet?: boolean | string;
  /**
   * How many milliseconds a shared store behind this one, such as Redis, may take to apply a change. A value that is
   * read so soon after an invalidation is read again later. Use 0 if there is no such store. Default: 1,000.
   */
  sharedStoreLagMs?: number | string;
}

/**
 * Options of a `GwyhCache`. Numbers and booleans may be strings, such as `'5m'` or `'true'`.
 *
 * @publicApi
 */
export interface GwyhCacheOptions extends CommonOptions {
  /** Lifetime of an entry in milliseconds, or `Infinity`. Default: 300,000. */
  ttlMs?: number | string;
  /** Confines the cache to this namespace, as `namespace()` does. Default: none. */
  namespace?: string;
}

/**
 * Options of a cache's `wrap()`.
 *
 * @publicApi
 */
export interface WrapOptions {
  /** Lifetime in milliseconds from the end of the load, or `Infinity`. Default: the cache's `ttlMs`. */
  ttlMs?: number | string;
  /** Names by which `invalidateTag()` drops the entry. */
  tags?: readonly string[];
}

/**
 * Options of a cache's `invalidate()`, `invalidateTag()` and `clear()`.
 *
 * @publicApi
 */
export interface InvalidateOptions {
  /** Whether to wait until every live member has applied the invalidation. Default: false. */
  confirm?: boolean | string;
  /** How long `confirm` waits, in milliseconds. Default: 10,000. */
  timeoutMs?: number | string;
}

type Parsers<Options> = Record<keyof Options, OptionParser<unknown>>;

const STORE_OPTIONS = {
  maxEntries: integer(1, Number.MAX_SAFE_INTEGER),
  maxLoadMs: lifetime,
  bypassWhenIsolated: boolean,
  logger: parseLogger,
} satisfies Parsers<CommonOptions>;

export const KEYV_OPTIONS = {
  ...STORE_OPTIONS,
  invalidateOnSet: boolean,
  sharedStoreLagMs: delay,
} satisfies Parsers<GwyhKeyvStoreOptions>;

export const CACHE_OPTIONS = {
  ...STORE_OPTIONS,
  ttlMs: lifetime,
  namespace: string,
} satisfies Parsers<GwyhCacheOptions>;

export const WRAP_OPTIONS = { ttlMs: lifetime, tags: parseTags } satisfies Parsers<WrapOptions>;

export const INVALIDATE_OPTIONS = { confirm: boolean, timeoutMs: timeout } satisfies Parsers<InvalidateOptions>;

/** The options that all caches have, parsed and with their defaults. */
export type StoreSettings = {
  /** Beyond this many entries, the least recently used one is evicted. */
  maxEntries: number;
  /** Milliseconds after which a load is presumed to have failed. */
  maxLoadMs: number;
  /** Whether nothing is cached while the node is not ready. */
  bypassWhenIsolated: boolean;
  /** Receives warnings. */
  logger: Pick<GwyhLogger, 'warn'>;
};

export type KeyvSettings = Required<ParsedOptions<typeof KEYV_OPTIONS>>;

export type InvalidateSettings = ParsedOptions<typeof INVALIDATE_OPTIONS>;

export function checkString(name: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw new GwyhArgumentError(name, value, 'use a string.');
}

function parseLogger(value: unknown, name: string): Pick<GwyhLogger, 'warn'> {
  if (typeof (value as GwyhLogger).warn === 'function') return value as GwyhLogger;
  throw new GwyhOptionsError(name, value, 'use an object with a warn() method.');
}

function parseTags(value: unknown, name: string): readonly string[] {
  if (Array.isArray(value) && value.every(tag => typeof tag === 'string')) return value;
  throw new GwyhOptionsError(name, value, 'use an array of strings.');
}

export function withDefaults({
  maxEntries = 10_000,
  maxLoadMs = 60_000,
  bypassWhenIsolated = false,
  logger = { warn: message => console.warn(`[gwyh] ${message}`) },
}: Partial<StoreSettings>): StoreSettings {
  return { maxEntries, maxLoadMs, bypassWhenIsolated, logger };
}

/** How many keys can have a tracked load. A small cache may still have many loads in flight. */
export function maxLoads({ maxEntries }: StoreSettings): number {
  return Math.max(maxEntries, 10_000);
}
