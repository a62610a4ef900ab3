import {
  type Backoff,
  BACKOFF_OPTIONS,
  checkNames,
  DEFAULT_BACKOFF,
  type Environment,
  findValue,
  readOptions,
} from '../../runtime/internal.js';
import { GwyhOptionsError } from '../../shared/index.js';

/** The `backoff` of a module or server, from its options and variables. Undefined if neither sets it. */
export function resolveBackoff({ backoff }: { backoff?: unknown }, environment: Environment): Backoff | undefined {
  const options = { backoff };
  checkNames(options, Object.keys(BACKOFF_OPTIONS));
  const { 'backoff.initialMs': initialMs, 'backoff.maxMs': maxMs } = readOptions(BACKOFF_OPTIONS, options, environment);
  if (initialMs === undefined && maxMs === undefined) return undefined;
  return completeBackoff(
    { initialMs, maxMs },
    DEFAULT_BACKOFF,
    findValue('backoff.maxMs', options, environment)?.source,
  );
}

/**
 * Takes a missing value from the defaults, as far as it fits the other. Throws a GwyhOptionsError if they contradict.
 * @param source the option or variable that has set `maxMs`.
 */
export function completeBackoff(given: Partial<Backoff>, defaults: Backoff, source = 'backoff.maxMs'): Backoff {
  const initialMs = given.initialMs ?? Math.min(defaults.initialMs, given.maxMs ?? Infinity);
  const maxMs = given.maxMs ?? Math.max(defaults.maxMs, initialMs);
  if (maxMs < initialMs) throw new GwyhOptionsError(source, maxMs, `use at least "initialMs", ${initialMs}.`);
  return { initialMs, maxMs };
}
