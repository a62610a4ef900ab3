/** Roughly what V8 takes for a reference or a number, and for the header of an object or a string. */
const SLOT_BYTES = 8;
const HEADER_BYTES = 24;

/**
 * The default `sizeOf`: estimates the memory of a value and of all that it refers to. Runs no getters, and cannot see
 * private fields. Stops counting beyond `limit`.
 */
export function estimateBytes(value: unknown, limit: number): number {
  // A Set also iterates over what is added meanwhile, so neither cycles nor depth are a problem.
  const objects = new Set<object>();
  let bytes = 0;
  const count = (part: unknown): void => {
    bytes += SLOT_BYTES;
    if (typeof part === 'string') bytes += HEADER_BYTES + Buffer.byteLength(part);
    else if (typeof part === 'object' && part !== null) objects.add(part);
  };
  count(value);
  for (const object of objects) {
    if (bytes > limit) break;
    bytes += HEADER_BYTES;
    if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) bytes += object.byteLength;
    else for (const part of partsOf(object)) count(part);
  }
  return bytes;
}

function partsOf(object: object): Iterable<unknown> {
  if (Array.isArray(object) || object instanceof Set) return object;
  if (object instanceof Map) return [...object.keys(), ...object.values()];
  // The names count, because an object that serves as a dictionary shares them with no other.
  return Object.keys(object).flatMap(name => [name, Object.getOwnPropertyDescriptor(object, name)?.value]);
}
