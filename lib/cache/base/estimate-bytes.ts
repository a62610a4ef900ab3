/** Roughly what V8 takes for a reference or a number, and for the header of an object or a string. */
const SLOT_BYTES = 8;
const HEADER_BYTES = 24;

/** One such character makes V8 store the whole string with two bytes for each. */
const BEYOND_LATIN1 = /[\u0100-\uffff]/;

/** A Set throws beyond this size. */
const MAX_OBJECTS = 2 ** 24;

/**
 * The default `sizeOf`: estimates the memory of a value and of all that it refers to. Runs no getters, and cannot see
 * private fields. Stops counting beyond `limit`.
 *
 * @param counted objects to leave out. Those of this value are added.
 */
export function estimateBytes(value: unknown, limit: number, counted?: Set<object>): number {
  // A Set also iterates over what is added meanwhile, so neither cycles nor depth are a problem.
  const objects = new Set<object>();
  let bytes = 0;
  const count = (part: unknown): void => {
    bytes += SLOT_BYTES;
    if (typeof part === 'string') {
      const isWide = part.length <= limit && BEYOND_LATIN1.test(part);
      bytes += HEADER_BYTES + (isWide ? 2 : 1) * part.length;
    } else if (typeof part === 'object' && part !== null && !(counted ?? objects).has(part)) {
      objects.add(part);
      counted?.add(part);
      bytes += HEADER_BYTES + (isBinary(part) ? part.byteLength : 0);
    }
  };
  count(value);
  for (const object of objects) {
    for (const part of partsOf(object)) {
      count(part);
      if (bytes > limit || objects.size === MAX_OBJECTS) return Infinity;
    }
  }
  return bytes;
}

function isBinary(object: object): object is ArrayBufferView | ArrayBuffer {
  return ArrayBuffer.isView(object) || object instanceof ArrayBuffer;
}

/** Lazy, so that no more of a huge value is read than the limit allows. */
function* partsOf(object: object): Iterable<unknown> {
  if (Array.isArray(object) || object instanceof Set) {
    yield* object;
  } else if (object instanceof Map) {
    for (const entry of object) yield* entry;
  } else if (!isBinary(object)) {
    for (const name of Object.keys(object)) {
      // The names count, because an object that serves as a dictionary shares them with no other.
      yield name;
      yield Object.getOwnPropertyDescriptor(object, name)?.value;
    }
  }
}
