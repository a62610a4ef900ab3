import {
  describeValue,
  GwyhOptionsError,
  isSequence,
  type Log,
  MAX_PARSED_LENGTH,
  REDACTED,
} from '../../shared/index.js';
import { variableOf, VARIABLES } from './option-table.js';
import type { OptionParser } from './scalars.js';
import { isTypoOf, isUnset, nearestName } from './spelling.js';

export type Environment = Readonly<Record<string, string | undefined>>;

type OptionTable = Record<string, { parse: OptionParser<unknown>; default: unknown }>;

export type ValuesOf<Table extends OptionTable> = {
  readonly [Path in keyof Table]: ReturnType<Table[Path]['parse']> | Table[Path]['default'];
};

/** An unparsed value and the name of the option or variable that set it. */
export interface GivenValue {
  readonly value: unknown;
  readonly source: string;
}

/** Looks up an option by its dotted path, then its variable. */
export function findValue(path: string, options: object, environment: Environment): GivenValue | undefined {
  const value = path.split('.').reduce<unknown>((owner, name) => (owner as Record<string, unknown>)?.[name], options);
  if (typeof value === 'string' && value.length > MAX_PARSED_LENGTH) {
    throw new GwyhOptionsError(path, value, `use at most ${MAX_PARSED_LENGTH} characters.`);
  }
  if (!isUnset(value)) return { value, source: path };
  const source = variableOf(path);
  return isUnset(environment[source]) ? undefined : { value: environment[source], source };
}

/** Resolves each entry of a table from its option, its variable or its default, in that order. */
export function readOptions<Table extends OptionTable>(
  table: Table,
  options: object,
  environment: Environment,
): ValuesOf<Table> {
  const entries = Object.entries(table).map(([path, entry]) => {
    const given = findValue(path, options, environment);
    return [path, given === undefined ? entry.default : entry.parse(given.value, given.source)];
  });
  return Object.fromEntries(entries) as ValuesOf<Table>;
}

/** Throws a GwyhOptionsError for a property, nested or not, that none of the dotted paths names. */
export function checkNames(options: object, paths: readonly string[], prefix = ''): void {
  const known = [...new Set(paths.map(path => path.split('.')[0]))];
  if (isSequence(options)) {
    throw new GwyhOptionsError(prefix.slice(0, -1) || 'options', REDACTED, `use { ${known.join(', ')} }.`);
  }
  for (const [name, value] of Object.entries(options)) {
    if (!known.includes(name)) throw unknownOptionError(name, known, prefix);
    const children = paths.filter(path => path.startsWith(`${name}.`)).map(path => path.slice(name.length + 1));
    if (children.length === 0 || isUnset(value)) continue;
    if (typeof value !== 'object') throw new GwyhOptionsError(prefix + name, value, `use { ${children.join(', ')} }.`);
    checkNames(value as object, children, `${prefix}${name}.`);
  }
}

export function unknownOptionError(name: string, known: readonly string[], prefix = ''): GwyhOptionsError {
  const nearest = nearestName(name, known);
  const hint = nearest === undefined ? `Known options: ${known.join(', ')}.` : `Did you mean "${nearest}"?`;
  // The value may be a key under a misspelled name.
  return new GwyhOptionsError(prefix + name, REDACTED, `there is no such option. ${hint}`);
}

/** Throws a GwyhOptionsError unless the value has all the methods. */
export function withMethods<T extends object>(option: string, value: T, names: readonly (string & keyof T)[]): T {
  if (names.every(name => typeof value[name] === 'function')) return value;
  throw new GwyhOptionsError(option, value, `use an object that implements ${names.join(', ')}.`);
}

/** What other tools call our settings. */
const SYNONYMS: readonly (readonly [RegExp, string])[] = [
  [/^(?:SEEDS?|NODES|HOSTS|JOIN)$/i, 'PEERS'],
  [/^(?:PORT|HOST|ADDR(?:ESS)?|LISTEN)$/i, 'BIND'],
  [/^(?:SECRET(?:_KEY)?|PASSWORD|PASSPHRASE|PSK)$/i, 'KEYS'],
  [/^REGION$/i, 'ZONE'],
];

/**
 * Logs names only, because a value may be a key. A near miss of a `missing` suffix fails the start, because the node
 * would run alone without that variable.
 */
export function checkUnknownVariables(environment: Environment, missing: readonly string[], logger: Log): void {
  for (const name of Object.keys(environment).filter(each => /^GWYH_/i.test(each))) {
    const value = environment[name];
    // Windows ignores the case of variable names.
    const isRead = VARIABLES.includes(name.toUpperCase()) && environment[name.toUpperCase()] === value;
    if (isRead || !value || isServiceLink(name, value)) continue;
    const suffix = suffixOf(name);
    const nearest =
      SYNONYMS.find(([pattern]) => pattern.test(suffix))?.[1] ?? nearestName(suffix, VARIABLES.map(suffixOf));
    const hint = nearest === undefined ? `Known variables: ${VARIABLES.join(', ')}.` : `Did you mean GWYH_${nearest}?`;
    // Any other name may belong to the application, or to a newer release.
    const isCertain =
      nearest !== undefined && missing.includes(nearest) && (isTypoOf(nearest, suffix) || /^SEEDS?$/i.test(suffix));
    logger[isCertain ? 'refuse' : 'warn'](
      'GWYH_CONFIG_UNKNOWN_VARIABLE',
      `The environment variable ${describeValue(name)} is unknown, and has no effect. ${hint}`,
    );
  }
}

/** Kubernetes sets these in every pod of a namespace that has a Service named `gwyh` or `gwyh-*`. */
function isServiceLink(name: string, value: string): boolean {
  return (
    /_SERVICE_(?:HOST|PORT(?:_\w+)?)$|_PORT_\d+_(?:TCP|UDP|SCTP)(?:_PROTO|_PORT|_ADDR)?$/.test(name) ||
    (name.endsWith('_PORT') && /^(?:tcp|udp|sctp):\/\//.test(value))
  );
}

function suffixOf(variable: string): string {
  return variable.slice('GWYH_'.length);
}
