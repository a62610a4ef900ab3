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
    if (parts.length <= MAX_PARTS) addFirstParts(part, parts);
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

function addFirstParts(object: object, parts: unknown[]): void {
  const room = MAX_PARTS + 1 - parts.length;
  if (Array.isArray(object)) for (let i = 0; i < room && i < object.length; i++) parts.push(object[i]);
  // An instance of a class, such as a database client, may own a socket and still be shared.
  else if (isPlainObject(object))
    for (const name of Object.keys(object).slice(0, room))
      parts.push(Object.getOwnPropertyDescriptor(object, name)?.value);
}
