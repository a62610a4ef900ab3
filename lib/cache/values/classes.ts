// What a class reveals about its instances.
import { types } from 'node:util';
import { ownValue } from '../../shared/index.js';
import { isObject, isPlainObject } from '../base/difference.js';

export const BUILT_IN = /\{\s*\[native code\]\s*\}$/;

/** A `#private` member, as written or as compilers emit it. SWC's minifier leaves only the text of an error. */
const PRIVATE_MEMBER = /\bthis\.#|\w\.#\w|_classPrivate|_class_private_|__privateAdd|same private elements twice/;

/** A minifier renames those helpers. What remains is that two calls get the instance and the same table: `a(this,t)`. */
const MINIFIED_MEMBER = /^class\b[^]*?[^\w$.][\w$]{1,2}\(this,([\w$]{1,2})[,)][^]*\((?:this,\1|\1,this)[,)]/;

/** Source that relies on a WeakMap's entry for the instance. A memo, as in bson's `ObjectId`, checks for the entry first. */
const READS_WEAK_MAP = /return [\w$.]+\.get\(this\)\s*[;}\n]|\.get\(this\)(?!;?\s*(?:if\b|\?\?|\|\|))/;

/** The entry may also be read through a helper, or with a default. The class then fills it, and passes `this` once more. */
const FILLS_WEAK_MAP = /(?<![\w$.])(?!Reflect\b|lodash\b|_\.)[\w$]+(?=\.(?:set\(this,|add\(this\)))/g;
const PASSES_THIS_TWICE = /\(this[,)][^]*\(this[,)]/;
const MEMO = /\.get\(this\);?\s*if\b|\.has\(this\)/;

const constants = new WeakMap<object, Set<unknown>>();

/** Whether the source of a class shows that its instances have state beyond their properties, which a copy would lack. */
export function hasPrivateState(source: string): boolean {
  const tables = source
    .matchAll(FILLS_WEAK_MAP)
    .filter(({ 0: name, index }) => !declares(source.slice(0, index), name));
  const isFilled = !tables.next().done && PASSES_THIS_TWICE.test(source) && !MEMO.test(source);
  return isFilled || [PRIVATE_MEMBER, MINIFIED_MEMBER, READS_WEAK_MAP].some(pattern => pattern.test(source));
}

/** Whether it has a variable or parameter of that name, like a set of visited nodes. A minifier reuses short names. */
function declares(source: string, name: string): boolean {
  const word = `${RegExp.escape(name)}(?![\\w$.])`;
  const parameter = `(?<!\\b(?:if|while)\\s*)\\((?:[\\w$]+,\\s*)*${word}(?:\\s*=[^;{]*|[\\w$,\\s]*)\\)\\s*\\{`;
  return name.length > 2 && new RegExp(`\\b(?:const|let|var) ${word}|${parameter}`).test(source);
}

/**
 * Whether the object's class or a base class keeps it: as a static property, as with `Status.ACTIVE`, or in a static
 * array, record, `Map` or `Set`. Code compares such constants by identity.
 */
export function isConstant(object: object, prototype: object | null = Object.getPrototypeOf(object)): boolean {
  if (prototype === null || prototype === Object.prototype) return false;
  const find = (): Set<unknown> => new Set(valuesOf(typeOf(prototype)).flatMap(withMembers));
  const kept = constants.getOrInsertComputed(prototype, find);
  return kept.has(object) || isConstant(object, Object.getPrototypeOf(prototype));
}

export function typeOf(prototype: object): Function | undefined {
  const type = ownValue(prototype, 'constructor');
  return typeof type === 'function' ? type : undefined;
}

/** Returns undefined for a plain object. */
export function classNameOf(object: object): string | undefined {
  const name: unknown = Object.getPrototypeOf(object)?.constructor?.name;
  return typeof name === 'string' && name !== 'Object' ? name : undefined;
}

export function sourceOf(code: unknown): string {
  return typeof code === 'function' ? Function.prototype.toString.call(code) : '';
}

/** Whether it is written with `class`, and so is neither built in nor a closure. */
export function isClass(code: unknown): boolean {
  return /^class\b/.test(sourceOf(code));
}

/** The object and its prototypes. */
export function chainOf(object: unknown): object[] {
  try {
    return isObject(object) ? [object, ...chainOf(Object.getPrototypeOf(object))] : [];
  } catch {
    // A proxy of a per-request provider may refuse inspection outside a request.
    return [];
  }
}

/** Returns properties by name, and the elements of a collection by position. Runs no getter of a property. */
export function childrenOf(value: unknown, maxElements = Infinity, maxNames = Infinity): Map<PropertyKey, unknown> {
  if (!isObject(value) || ArrayBuffer.isView(value)) return new Map();
  const isCollection = Array.isArray(value) || types.isMap(value) || types.isSet(value);
  if (isCollection) return new Map([...Iterator.from<unknown>(value).take(maxElements)].entries());
  const names = Object.keys(value).slice(0, maxNames);
  return new Map(names.map(name => [name, ownValue(value, name)]));
}

function withMembers(list: unknown): unknown[] {
  if (!isObject(list) || types.isProxy(list)) return [list];
  if (types.isMap(list) || types.isSet(list)) return [list, ...list.values()];
  return Array.isArray(list) || isPlainObject(list) ? [list, ...valuesOf(list)] : [list];
}

/** Runs no getter. */
function valuesOf(owner: object | undefined): unknown[] {
  return Reflect.ownKeys(owner ?? {}).map(name => ownValue(owner, name));
}
