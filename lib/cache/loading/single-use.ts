import { isObject, isPlainObject } from '../base/difference.js';

/** How many properties and elements are examined, so that a large value costs no more than a small one. */
const MAX_PARTS = 32;

/** Whether a value can be read only once, or is a small wrapper such as `{ stream, contentType }`. Runs no getters. */
export function isSingleUse(value: unknown): boolean {
  const parts = [value];
  // The loop also visits what it appends.
  for (const part of parts) {
    if (!isObject(part)) continue;
    if (isConsumedByReading(part)) return true;
    if (parts.length <= MAX_PARTS) parts.push(...firstPartsOf(part, MAX_PARTS + 1 - parts.length));
  }
  return false;
}

/** Tests the shape, because `instanceof` fails for another copy of a package, and under Jest. */
function isConsumedByReading(object: object): boolean {
  if (Symbol.asyncIterator in object) return 'pipe' in object || 'getReader' in object || 'next' in object;
  if (Symbol.iterator in object) return 'next' in object;
  const isStreamableFile = 'getStream' in object && 'getHeaders' in object;
  const isResponse = 'bodyUsed' in object && 'arrayBuffer' in object;
  return isStreamableFile || isResponse;
}

function firstPartsOf(object: object, count: number): unknown[] {
  if (Array.isArray(object)) return Array.from({ length: Math.min(count, object.length) }, (_, i) => object[i]);
  // An instance of a class, such as a database client, may own a socket and still be shared.
  const names = isPlainObject(object) ? Object.keys(object).slice(0, count) : [];
  return names.map(name => Object.getOwnPropertyDescriptor(object, name)?.value);
}
