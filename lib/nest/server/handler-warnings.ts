import { types } from 'node:util';
import { describeValue, GwyhArgumentError, hasWildcards, isTypoOf, type WarningCode } from '../../runtime/internal.js';
import { RETRY_EXTRAS, type Retries } from './events/retries.js';
import { listPatterns } from './list-patterns.js';

const EVENT_EXTRAS = ['queue', 'concurrency', ...RETRY_EXTRAS];

const UNDEFINED_FIX =
  'A decorator reads its pattern when the file is imported. Check for a circular import, or an environment variable that is loaded later.';

/** Collects the probable mistakes in one set of handlers. What the application may mean is no error. */
export class HandlerWarnings {
  /** Patterns that look like wildcards while the option is off. */
  private readonly literalPatterns = new Set<string>();
  /** Patterns such as `cache:*`, which Redis would match as globs. */
  private readonly globPatterns = new Set<string>();
  /** Patterns that are regular expressions. Nest normalizes each to `{}`. */
  private readonly regExpPatterns = new Set<string>();
  /** Patterns of the event handlers that are in no group, and do not say so with `queue: false`. */
  private readonly plainPatterns = new Set<string>();
  private readonly typoWarnings = new Set<string>();
  /** Patterns such as `undefined.created` or `{"cmd":undefined}`. */
  private readonly incompletePatterns = new Set<string>();
  hasGroupHandler = false;

  /** Throws if the normalized pattern is missing altogether. */
  checkDefined(pattern: string | null | undefined, nameHandler: () => string | undefined): void {
    if (pattern === undefined || pattern === null) {
      throw new GwyhArgumentError(
        'pattern',
        pattern,
        `${nameHandler() ?? 'a handler'} has no pattern. ${UNDEFINED_FIX}`,
      );
    }
    if (/(?<![a-z])undefined(?![a-z])/.test(pattern)) this.incompletePatterns.add(pattern);
  }

  checkPattern(pattern: unknown, { isServed, wildcards }: { isServed: boolean; wildcards: boolean }): void {
    if (types.isRegExp(pattern)) this.regExpPatterns.add(String(pattern));
    if (!isServed || typeof pattern !== 'string') return;
    if (hasGlob(pattern, wildcards)) this.globPatterns.add(pattern);
    else if (!wildcards && hasWildcards(pattern)) this.literalPatterns.add(pattern);
  }

  checkEventHandler(pattern: string, extras: Record<string, unknown>, isInGroup: boolean): void {
    if (isInGroup) this.hasGroupHandler = true;
    else if (extras.queue !== false) this.plainPatterns.add(pattern);
    this.checkExtras(pattern, extras, EVENT_EXTRAS);
  }

  checkExtras(pattern: string, extras: Record<string, unknown>, known: readonly string[]): void {
    for (const given of Object.keys(extras)) {
      const meant = known.find(name => !(name in extras) && isTypoOf(name, given));
      if (meant === undefined) continue;
      this.typoWarnings.add(
        `Gwyh ignores ${describeValue(given)} in the extras of ${describeValue(pattern)}. Did you mean "${meant}"?`,
      );
    }
  }

  /** @param defaults the server's retries. */
  *messages(defaults: Retries): Iterable<[WarningCode, string]> {
    if (this.literalPatterns.size > 0) {
      yield [
        'GWYH_HANDLER_WILDCARDS_OFF',
        `These patterns are matched literally: ${[...this.literalPatterns].join(', ')}. Set "wildcards" to true to ` +
          'match "*" and ">" as NATS does.',
      ];
    }
    if (this.globPatterns.size > 0) {
      yield [
        'GWYH_HANDLER_PATTERN_GLOB',
        'Gwyh does not match globs as Redis does, so these patterns are matched literally: ' +
          `${listPatterns([...this.globPatterns])}. With "wildcards: true", a wildcard is a whole token between ` +
          'dots: emit "cache.user", and handle "cache.>".',
      ];
    }
    if (this.regExpPatterns.size > 0) {
      yield [
        'GWYH_HANDLER_PATTERN_REGEXP',
        `Gwyh does not match regular expressions, so it will not run the handlers of ${[...this.regExpPatterns].join(', ')}. ` +
          'List the patterns in an array, or set "wildcards" to true and use a pattern such as "order.>". If Kafka ' +
          'is meant to serve a handler, name that transport: @EventPattern(pattern, Transport.KAFKA).',
      ];
    }
    if (this.incompletePatterns.size > 0) {
      yield [
        'GWYH_HANDLER_PATTERN_UNDEFINED',
        `A part of these patterns is undefined: ${listPatterns([...this.incompletePatterns])}. ${UNDEFINED_FIX}`,
      ];
    }
    for (const message of this.typoWarnings) yield ['GWYH_HANDLER_OPTION_MISSPELLED', message];
    const hasRetries = defaults.attempts > 1 || defaults.backoff !== undefined;
    // An application without event handlers may share its options with the workers.
    if (hasRetries && !this.hasGroupHandler && this.plainPatterns.size > 0) {
      yield [
        'GWYH_HANDLER_RETRIES_IGNORED',
        `"${defaults.attempts > 1 ? 'attempts' : 'backoff'}" has no effect, because only queue groups retry. The ` +
          `handlers of ${listPatterns([...this.plainPatterns])} run each event once, on every instance. Give them a ` +
          '"queue", or pass { queue: false } to their decorators if they need no retries.',
      ];
    }
  }
}

/** `?` and `[ab]` also occur in ordinary names, so they count only if the application has asked for wildcards. */
function hasGlob(pattern: string, wildcards: boolean): boolean {
  const glob = wildcards ? /[*?]|\[[\w^-]+\]/ : /\*/;
  return pattern.split('.').some(token => token !== '*' && glob.test(token));
}
