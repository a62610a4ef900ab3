import { types } from 'node:util';
import { type ClassList, isOwnConstructor } from './class-list.js';
import { isClass } from './classes.js';

/**
 * - `plain`: primitives, plain objects, arrays, dates and buffers, which are known to arrive the same.
 * - `listed`: those, and instances of listed classes.
 * - `unlisted`: an instance of another class, which only a `revive` function can bring back.
 * - `doubtful`: anything else. Only a trial shows whether it arrives the same.
 * - `too-large`: its names and strings alone exceed `maxBytes`. The walk ends there.
 */
export type ValueKind = 'plain' | 'listed' | 'unlisted' | 'doubtful' | 'too-large';

/** Walks a value once, and runs no getter. */
export function classify(root: unknown, classes: ClassList, maxBytes: number): ValueKind {
  let kind: ValueKind = 'plain';
  let minBytes = 0;
  // The loop also visits what it adds.
  const objects = new Set<object>([[root]]);
  for (const object of objects) {
    const prototype: object | null = Object.getPrototypeOf(object);
    if (prototype === Buffer.prototype) continue;
    if (!Object.isExtensible(object)) return 'doubtful';
    if (Array.isArray(object)) minBytes += object.length;
    if (minBytes > maxBytes) return 'too-large';
    const names = Reflect.ownKeys(object);
    if (prototype === Date.prototype && types.isDate(object) && names.length === 0) continue;
    const isArray = prototype === Array.prototype && Array.isArray(object);
    const isPlain = isArray || prototype === Object.prototype;
    const listed = isPlain ? undefined : classes.classOf(object);
    if (listed !== undefined) kind = 'listed';
    else if (!isPlain) return isClass(prototype?.constructor) ? 'unlisted' : 'doubtful';

    for (const name of names) {
      if (isArray && name === 'length') continue;
      // A getter is not writable.
      const { value, enumerable, writable } = Object.getOwnPropertyDescriptor(object, name)!;
      if (!enumerable || !writable || typeof name === 'symbol' || typeof value === 'symbol') return 'doubtful';
      if (typeof value === 'function' && !isOwnConstructor(name, value, listed)) return 'doubtful';
      if (typeof value === 'object' && value !== null) objects.add(value);
      if (typeof value === 'string') minBytes += value.length;
      if (!isArray) minBytes += name.length;
    }
  }
  return kind;
}
