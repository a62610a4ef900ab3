import { types } from 'node:util';
import { isTypoOf } from '../../runtime/internal.js';
import { describeValue, GwyhArgumentError, type Log, type WarningCode } from '../../shared/index.js';
import { type MistakeLog, RETRY_EXTRAS, type Retries } from './events/retries.js';
import type { HandlerRegistration } from './handler-registration.js';
import { listPatterns } from './list-patterns.js';

const EVENT_EXTRAS = ['queue', 'concurrency', ...RETRY_EXTRAS];

const UNDEFINED_FIX =
  'A decorator reads its pattern when the file is imported. Check for a circular import, or an environment variable that is loaded later.';

interface Mistake {
  readonly code: WarningCode;
  readonly message: string;
  /** Asked when the server listens, because another transport may be connected after the handler has been added. */
  isCertain(): boolean;
}

/** Collects the mistakes in one set of handlers. A certain one fails the start, and a probable one draws a warning. */
export class HandlerChecks {
  private readonly mistakes: Mistake[] = [];
  /** Handlers with a broker's wildcard, such as `cache:*` or `order.#`. An application may also emit that very name. */
  private readonly foreignWildcards: { pattern: string; extras: object }[] = [];
  /** The extras of the handlers whose pattern is a regular expression, by its text. Nest normalizes each to `{}`. */
  private readonly regExpHandlers = new Map<string, object>();
  /** Patterns of the event handlers that are in no group, and do not say so with `queue: false`. */
  private readonly plainPatterns = new Set<string>();
  /** Patterns such as `undefined.created` or `{"cmd":undefined}`. */
  private readonly incompletePatterns = new Set<string>();
  /** The first handler of each group and pattern. */
  private readonly groupHandlers = new Map<string, { extras: object; attempts: number }>();

  constructor(
    private readonly registration: Pick<HandlerRegistration, 'methodOf' | 'isShared' | 'isOnOtherTransport'>,
  ) {}

  get hasGroupHandler(): boolean {
    return this.groupHandlers.size > 0;
  }

  /** Takes the mistakes in the options of these handlers. They are certain unless another transport may read them. */
  about(...handlers: object[]): MistakeLog {
    const isOurs = (): boolean => !handlers.some(extras => this.registration.isShared(extras));
    return {
      refuse: (code, message) => void this.mistakes.push({ code, message, isCertain: isOurs }),
      warn: (code, message) => void this.mistakes.push({ code, message, isCertain: () => false }),
    };
  }

  /** Throws if the normalized pattern is missing altogether. */
  checkDefined(pattern: string | null | undefined, extras: object): void {
    if (pattern === undefined || pattern === null) {
      const handler = this.registration.methodOf(extras)?.name ?? 'a handler';
      throw new GwyhArgumentError('pattern', pattern, `${handler} has no pattern. ${UNDEFINED_FIX}`);
    }
    if (/(?<![a-z])undefined(?![a-z])/.test(pattern)) this.incompletePatterns.add(pattern);
  }

  checkPattern(pattern: unknown, extras: object, isServed: boolean): void {
    if (types.isRegExp(pattern)) this.regExpHandlers.set(String(pattern), extras);
    if (isServed && typeof pattern === 'string' && hasForeignWildcard(pattern))
      this.foreignWildcards.push({ pattern, extras });
  }

  checkEventHandler(pattern: string, extras: Record<string, unknown>, group: string | false, attempts: number): void {
    this.checkExtras(pattern, extras, EVENT_EXTRAS);
    if (group !== false) this.checkAttempts(pattern, extras, group, attempts);
    else if (extras.queue !== false) this.plainPatterns.add(pattern);
  }

  checkExtras(pattern: string, extras: Record<string, unknown>, known: readonly string[]): void {
    for (const given of Object.keys(extras)) {
      const meant = known.find(name => !(name in extras) && isTypoOf(name, given));
      if (meant === undefined) continue;
      this.about(extras).refuse(
        'GWYH_HANDLER_OPTION_MISSPELLED',
        `Gwyh does not know ${describeValue(given)} in the extras of ${describeValue(pattern)}. Did you mean "${meant}"?`,
      );
    }
  }

  /** Throws for the first certain mistake whose code is not muted. */
  refuseCertain(logger: Log): void {
    for (const mistake of this.listMistakes()) if (mistake.isCertain()) logger.refuse(mistake.code, mistake.message);
  }

  /** @param defaults the server's retries. */
  *warnings(defaults: Retries): Iterable<[WarningCode, string]> {
    for (const { code, message } of this.listMistakes()) yield [code, message];
    const unmatched = this.foreignWildcards.filter(({ extras }) => !this.registration.isOnOtherTransport(extras));
    if (unmatched.length > 0) {
      yield [
        'GWYH_HANDLER_PATTERN_UNSUPPORTED',
        'Gwyh does not know the wildcards of Redis, RabbitMQ and MQTT, so these patterns are matched literally: ' +
          `${listPatterns([...new Set(unmatched.map(({ pattern }) => pattern))])}. Separate the parts of a name ` +
          'with dots. Then "*" matches one part, and a final ">" several: "cache.*" and "cache.>" both match "cache.user".',
      ];
    }
    if (this.incompletePatterns.size > 0) {
      yield [
        'GWYH_HANDLER_PATTERN_UNDEFINED',
        `A part of these patterns is undefined: ${listPatterns([...this.incompletePatterns])}. ${UNDEFINED_FIX}`,
      ];
    }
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

  private checkAttempts(pattern: string, extras: object, group: string, attempts: number): void {
    const key = `${group}\0${pattern}`;
    const first = this.groupHandlers.getOrInsert(key, { extras, attempts });
    if (first.attempts === attempts) return;
    this.about(first.extras, extras).refuse(
      'GWYH_HANDLER_ATTEMPTS_DIFFER',
      `The handlers of ${describeValue(pattern)} in queue group ${describeValue(group)} have different "attempts", ` +
        'and the lowest value applies to all of them. Give each handler its own queue group, or use the same value.',
    );
  }

  private listMistakes(): Mistake[] {
    const { regExpHandlers, registration } = this;
    if (regExpHandlers.size === 0) return this.mistakes;
    const regExps: Mistake = {
      code: 'GWYH_HANDLER_PATTERN_UNSUPPORTED',
      message:
        `Gwyh does not match regular expressions, so it will not run the handlers of ${[...regExpHandlers.keys()].join(', ')}. ` +
        'List the patterns in an array, or use a pattern such as "order.>". If Kafka is meant to serve a handler, ' +
        'name that transport: @EventPattern(pattern, Transport.KAFKA).',
      // One that names no transport may be for Kafka, which a script or a test does not connect.
      isCertain: () => [...regExpHandlers.values()].some(each => registration.methodOf(each)?.transport !== undefined),
    };
    return [...this.mistakes, regExps];
  }
}

function hasForeignWildcard(pattern: string): boolean {
  const [tokens, levels] = [pattern.split('.'), pattern.split('/')];
  const isRedis = tokens.some(token => token !== '*' && token.includes('*'));
  const isRabbitMq = tokens.includes('#');
  // A lone "+" is more likely an operator.
  const isMqtt = levels.length > 1 && (levels.includes('+') || levels.at(-1) === '#');
  return isRedis || isRabbitMq || isMqtt;
}
