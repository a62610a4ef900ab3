import { describeValue, fitsBytes, GwyhOptionsError } from '../../shared/index.js';
import { unquote } from './spelling.js';

const MAX_GROUP_BYTES = 255;

/** Validates the group of the handler for `pattern`. False, and as in NATS an empty name, stand for no group. */
export function parseQueue(value: unknown, source: string, pattern?: string): string | false {
  const name = typeof value === 'string' ? unquote(value) : value;
  if (name === false || name === 'false' || name === '') return false;
  if (typeof name === 'string' && fitsBytes(name, MAX_GROUP_BYTES) && !/[\p{Cc}\p{Cs}]/u.test(name)) {
    return name;
  }
  const fix = `use a group name of up to ${MAX_GROUP_BYTES} bytes without control characters, or false for no group.`;
  const place = pattern === undefined ? '' : ` It is set on the handler of ${describeValue(pattern)}.`;
  throw new GwyhOptionsError(source, value, fix + place);
}
