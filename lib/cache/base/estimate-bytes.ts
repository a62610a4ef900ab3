import { detachInPlace } from './detach.js';

/** Roughly what V8 takes for a reference or a number, and for the header of an object or a string. */
export const SLOT_BYTES = 8;
export const HEADER_BYTES = 24;

/** One such character makes V8 store the whole string with two bytes for each. */
const BEYOND_LATIN1 = /[\u0100-\uffff]/;

/** A Set throws beyond this size. */
const MAX_OBJECTS = 2 ** 24;

/** The default `sizeOf`. Runs no getters, cannot see private fields, and stops counting beyond `limit`. */
export function estimateBytes(value: unknown, limit: number, { willBeCopied = false } = {}): number {
  // A Set also iterates over what is added meanwhile, so neither cycles nor depth are a problem.
  const objects = new Set<object>();
  let bytes = 0;

  /** Returns whether counting may go on. */
  function add(part: unknown): boolean {
    bytes += SLOT_BYTES;
    if (typeof part === 'string') {
      // The count holds only for a string that keeps no other alive.
      if (!willBeCopied) detachInPlace(part);
      const isWide = part.length <= limit && BEYOND_LATIN1.test(part);
      bytes += HEADER_BYTES + (isWide ? 2 : 1) * part.length;
    } else if (typeof part === 'object' && part !== null && !objects.has(part)) {
      objects.add(part);
      bytes += HEADER_BYTES;
    }
    return bytes <= limit && objects.size < MAX_OBJECTS;
  }

  function addPartsOf(object: object): boolean {
    if (Array.isArray(object) || object instanceof Set) {
      for (const part of object) if (!add(part)) return false;
    } else if (object instanceof Map) {
      for (const [key, part] of object) if (!add(key) || !add(part)) return false;
    } else if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) {
      bytes += object.byteLength;
    } else {
      for (const name of Object.keys(object)) {
        // The names count, because an object that serves as a dictionary shares them with no other.
        bytes += SLOT_BYTES + HEADER_BYTES + name.length;
        if (!add(Object.getOwnPropertyDescriptor(object, name)?.value)) return false;
      }
    }
    return true;
  }

  add(value);
  for (const object of objects) {
    try {
      if (!addPartsOf(object)) return Infinity;
    } catch {
      // A proxy may refuse inspection, which must not fail the read.
    }
  }
  return bytes;
}
