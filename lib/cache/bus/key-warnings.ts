import type { GwyhNode } from '../../runtime/index.js';
import { LogThrottle, type WarningCode } from '../../runtime/internal.js';
import { parseId } from '../base/cache-name.js';
import type { CommonSettings } from '../base/cache-options.js';
import { quoteKey, type CacheTopic } from '../base/invalidation.js';
import { prefixOf } from '../base/key-prefix.js';

/** How many prefixes may draw a warning with one code in one interval. Keys that begin with a token have a prefix each. */
const MAX_PREFIXES = 50;

/** A mistake in the code stays until the next deploy. */
const INTERVAL_MS = 3_600_000;

export interface NamedKey {
  readonly id: string;
  /** Default: what the id shows of it. */
  readonly key?: string;
}

/** Logs each code once an hour for each prefix of a key, so that one mistake does not hide another. */
export class KeyWarnings {
  private readonly throttles = new Map<WarningCode, LogThrottle>();

  constructor(
    private readonly clock: GwyhNode['clock'],
    private readonly settings: CommonSettings,
    private readonly topic: CacheTopic,
  ) {}

  /** @param predicate continues "The value of the cache key …". */
  warn(code: WarningCode, { id, key }: NamedKey, predicate: string, intervalMs = INTERVAL_MS): void {
    const { namespace, name = id } = parseId(this.topic, id);
    if (!this.throttles.has(code)) this.throttles.set(code, new LogThrottle(this.clock, intervalMs, MAX_PREFIXES));
    if (!this.throttles.get(code)!.admit(prefixOf(key ?? name, namespace))) return;
    const place = namespace.length === 0 ? '' : ` in the namespace ${quoteKey(namespace.join(' > '))}`;
    this.settings.logger.warn(code, `The value of the cache key ${quoteKey(key ?? name)}${place} ${predicate}`);
  }
}
