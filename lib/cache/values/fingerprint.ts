import { types } from 'node:util';
import { digestOf } from '../base/invalidation.js';
import { type ClassList, isOwnConstructor } from './class-list.js';
import { hasPrivateState, sourceOf, typeOf } from './classes.js';

const classNames = new WeakMap<object, string>();

/**
 * A digest of a value's data and classes, which two processes can compare. Unlike `isDeepStrictEqual()`, it includes
 * properties that are not enumerable. Throws if the value has state that cannot be read, such as a function.
 */
export function fingerprintOf(root: unknown, classes: ClassList): string {
  const seen = new Map<object, number>();

  function describe(value: unknown): string {
    if (typeof value === 'string') return `${value.length}"${value}`;
    if (typeof value === 'function' || typeof value === 'symbol') throw new TypeError('Not data');
    if (typeof value !== 'object' || value === null) return `${typeof value} ${String(value)}`;
    const className = classes.classOf(value)?.id ?? classNameOf(Object.getPrototypeOf(value) as object | null);
    if (types.isDate(value)) return `${className}(${value.getTime()})${describeProperties(value)}`;
    if (ArrayBuffer.isView(value)) {
      return `${className}(${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')})`;
    }
    if (seen.has(value)) return `@${seen.get(value)}`;
    seen.set(value, seen.size);
    const members = types.isMap(value) || types.isSet(value) ? [...value].map(describe) : [];
    return `${className}(${members.join()})${describeProperties(value)}`;
  }

  function describeProperties(object: object): string {
    if (Object.getOwnPropertySymbols(object).length > 0) throw new TypeError('Not data');
    // A constructor can define the fields in another order than a loader did.
    const names = Object.getOwnPropertyNames(object).toSorted();
    const properties = names.map(name => {
      const { value, get, enumerable } = Object.getOwnPropertyDescriptor(object, name)!;
      const content = isOwnConstructor(name, value, classes.classOf(object)) ? 'class' : describe(get ?? value);
      return `${describe(name)}${enumerable ? ':' : '~'}${content}`;
    });
    return `{${properties.join()}}${Object.isFrozen(object) ? 'frozen' : ''}`;
  }

  return digestOf(describe(root));
}

/** The names of a class and its base classes. */
function classNameOf(prototype: object | null): string {
  if (prototype === null) return '';
  return classNames.getOrInsertComputed(prototype, () => {
    const type = typeOf(prototype);
    if (type === undefined || hasPrivateState(sourceOf(type))) throw new TypeError('Not data');
    return `${type.name}<${classNameOf(Object.getPrototypeOf(prototype) as object | null)}`;
  });
}
