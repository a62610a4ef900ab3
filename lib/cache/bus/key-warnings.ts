import type { GwyhNode } from '../../runtime/index.js';
import { LogThrottle, maskKey, type WarningCode } from '../../shared/index.js';
import { parseId } from '../base/cache-name.js';
import type { CommonSettings } from '../base/cache-options.js';
import { quoteKey, type CacheTopic } from '../base/invalidation.js';
import { prefixOf } from '../base/key-prefix.js';

/** How many prefixes may draw a warning with one reason in one interval. Keys that begin with a token have a prefix each. */
const MAX_PREFIXES = 50;

/** A mistake in the code stays until the next deploy. */
const INTERVAL_MS = 3_600_000;

export interface NamedKey {
  readonly id: string;
  /** Default: what the id shows of it. */
  readonly key?: string;
}

interface Repetition {
  /** Separates the warnings that share a code. */
  readonly reason?: string;
  readonly intervalMs?: number;
  /** Whether a key's prefix also ends at a dash or an underscore. Its arguments may follow those. */
  readonly byFirstWord?: boolean;
}

/** Logs each code and reason once an hour for each prefix of a key, so that one mistake does not hide another. */
export class KeyWarnings {
  private readonly throttles = new Map<string, LogThrottle>();

  constructor(
    private readonly clock: GwyhNode['clock'],
    private readonly settings: CommonSettings,
    private readonly topic: CacheTopic,
  ) {}

  /** @param predicate continues "The value of the cache key …". */
  warn(
    code: WarningCode,
    { id, key }: NamedKey,
    predicate: string,
    { reason = '', intervalMs = INTERVAL_MS, byFirstWord }: Repetition = {},
  ): void {
    const { namespace, name = id } = parseId(this.topic, id);
    const kind = `${code} ${reason}`;
    if (!this.throttles.has(kind)) this.throttles.set(kind, new LogThrottle(this.clock, intervalMs, MAX_PREFIXES));
    const prefix = prefixOf(key ?? name, namespace);
    if (!this.throttles.get(kind)!.admit(byFirstWord ? prefix.replace(/(?<=.)[-_][^:]*$/, '') : prefix)) return;
    const place = namespace.length === 0 ? '' : ` in the namespace "${namespace.map(maskKey).join(' > ')}"`;
    this.settings.logger.warn(code, `The value of the cache key ${quoteKey(key ?? name)}${place} ${predicate}`);
  }
}
