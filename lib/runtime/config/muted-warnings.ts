import { describeValue, GwyhOptionsError, type Log, WARNING_CODES } from '../../shared/index.js';
import { nearestName, parseJsonArray, unquote } from './spelling.js';

/** Accepts an array, its JSON, or codes separated by commas or whitespace. */
export function parseMutedWarnings(value: unknown, source: string): readonly string[] {
  const codes = typeof value === 'string' ? (parseJsonArray(value) ?? unquote(value).split(/[\s,]+/)) : value;
  if (Array.isArray(codes) && codes.every(code => typeof code === 'string')) return codes.map(unquote).filter(Boolean);
  throw new GwyhOptionsError(source, value, 'use a list of warning codes, such as ["GWYH_CLUSTER_SINGLE_REPLICA"].');
}

/** An unknown code is no error, because instances of several releases may share one configuration. */
export function warnOfUnknownCodes(codes: readonly string[], logger: Log): void {
  const known: readonly string[] = WARNING_CODES;
  for (const code of codes.filter(each => !known.includes(each))) {
    const nearest = nearestName(withoutPrefix(code), known.map(withoutPrefix));
    const hint =
      nearest === undefined ? 'Copy the code from the end of the log line.' : `Did you mean GWYH_${nearest}?`;
    logger.warnOnce(
      'GWYH_CONFIG_UNKNOWN_CODE',
      `Ignoring the unknown code ${describeValue(code)} in "mutedWarnings" (GWYH_MUTED_WARNINGS). ${hint}`,
      code,
    );
  }
}

function withoutPrefix(code: string): string {
  return code.replace(/^GWYH_/i, '');
}
