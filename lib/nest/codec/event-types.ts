// Classifies payload objects. Jest runs tests in a vm context with its own Date, Map and Error, so no check here may
// depend on `instanceof` alone.
import { types } from 'node:util';

export function hasToJson(value: object): value is { toJSON(): unknown } {
  return typeof (value as { toJSON?: unknown }).toJSON === 'function';
}

/** False if `toJSON()` merely comes with a built-in type that has its own encoding, as with Date and Buffer. */
export function isCustomToJson(value: { toJSON(): unknown }): boolean {
  const { toJSON } = value;
  if (toJSON === Buffer.prototype.toJSON) return !ArrayBuffer.isView(value);
  if (toJSON === Date.prototype.toJSON && value instanceof Date) return false;
  if (!types.isDate(value) && !Array.isArray(value) && !types.isMap(value) && !types.isSet(value)) return true;
  return toJSON !== (classPrototypes(value).at(-1) as { toJSON?: unknown } | undefined)?.toJSON;
}

/** Whether JSON leaves the value out of an object, although it is not `undefined`. */
export function isOmittedByJson(value: unknown): boolean {
  return typeof value === 'function' ? !hasToJson(value) : typeof value === 'symbol';
}

export function isError(value: unknown): value is Error {
  return value instanceof Error || Error.isError(value) || tagOf(value) === '[object DOMException]';
}

export function tagOf(value: unknown): string {
  return Object.prototype.toString.call(value);
}

/** An error as plain data, including the standard properties, which are not enumerable. */
export function errorToData(error: Error): object {
  const { name, message, stack, cause, errors } = error as AggregateError;
  return { name, message, stack, cause, errors, ...(error as object) };
}

/** An error as plain data, without the errors that it wraps, unless they are enumerable. */
export function errorToShallowData(error: Error): object {
  const { name, message, stack } = error;
  return { name, message, stack, ...(error as object) };
}

/** Why an instance of a built-in class cannot be sent, whatever its properties. */
export function reasonUnsupported(value: object): string | undefined {
  if (types.isPromise(value)) return 'is a Promise: await it first';
  if (types.isAnyArrayBuffer(value)) return 'is an ArrayBuffer: send a Uint8Array of it';
  if (types.isDataView(value)) return 'is a DataView: send a Uint8Array of its buffer';
  return undefined;
}

/** The least size of a typed array that is written as an object with index keys, in bytes of MessagePack. */
export function indexedBytes(length: number): number {
  // Each element has a key's header, a digit and a value.
  let bytes = 3 * length;
  for (let power = 10; power < length; power *= 10) bytes += length - power;
  return bytes;
}

/** For an object that was written as `{}`: why that would lose data. Undefined if the object really is empty. */
export function reasonOpaque(value: object): string | undefined {
  const prototypes = classPrototypes(value);
  if (prototypes.length === 0) {
    // Query operators such as Sequelize's `{ [Op.gt]: 5 }`. Non-enumerable properties are hidden on purpose.
    const isLost = (key: symbol): boolean => Object.prototype.propertyIsEnumerable.call(value, key);
    if (!Object.getOwnPropertySymbols(value).some(isLost)) return undefined;
    return 'has only symbol keys and would arrive as {}: use string keys';
  }
  if (Object.keys(value).length > 0) {
    // A DTO whose fields are all undefined is empty, whatever getters derive from them.
    if (!prototypes.some(hasPrivateFields)) return undefined;
  } else if (Reflect.ownKeys(value).length === 0 && !prototypes.some(hidesState)) return undefined;
  const name = (value as { [Symbol.toStringTag]?: string })[Symbol.toStringTag] ?? value.constructor?.name;
  return `(${name}) has no enumerable values and would arrive as {}: convert it to plain data or add a toJSON() method`;
}

/** Private fields cannot be reflected on: they show only in the class's source, native or as compilers lower them. */
const PRIVATE_FIELD = /\bthis\.#|^\s*#[\w$]+\s*[;=]|_class_?private_?field|__privateAdd/im;

const hasPrivateFields = memoize(prototype => {
  const owner: unknown = Object.getOwnPropertyDescriptor(prototype, 'constructor')?.value;
  return typeof owner === 'function' && PRIVATE_FIELD.test(Function.prototype.toString.call(owner));
});

const PUBLIC_FIELD = /\bthis\.\w+\b(?!\()/;

const hidesState = memoize(prototype =>
  Reflect.ownKeys(prototype).some(key => {
    const { value: member, get } = Object.getOwnPropertyDescriptor(prototype, key)!;
    // A compiler may leave out the optional fields of a DTO.
    if (get !== undefined && PUBLIC_FIELD.test(Function.prototype.toString.call(get))) return false;
    // Other getters, inherited data and the Symbol.toStringTag of built-in classes are not functions.
    if (typeof member !== 'function' || key === Symbol.iterator || key === Symbol.asyncIterator) return true;
    return key === 'constructor' && hasPrivateFields(prototype);
  }),
);

function memoize(test: (prototype: object) => boolean): (prototype: object) => boolean {
  const verdicts = new WeakMap<object, boolean>();
  return prototype => verdicts.get(prototype) ?? verdicts.set(prototype, test(prototype)).get(prototype)!;
}

/** The prototype chain without its root, the `Object.prototype` of whichever realm. */
function classPrototypes(value: object): object[] {
  const chain: object[] = [];
  for (let next = Object.getPrototypeOf(value); next !== null; next = Object.getPrototypeOf(next)) chain.push(next);
  chain.pop();
  return chain;
}
