import { types } from 'node:util';
import type { Class } from '../base/cache-options.js';
import { isObject, quotePath } from '../base/difference.js';
import { type ClassList, hasHiddenState } from './class-list.js';
import { childrenOf, isConstant } from './classes.js';

const LAST_RESORT = 'Cache plain data, or set "distribute: false".';
const BUILT_INS = new Set(['Object', 'Array', 'Date', 'Map', 'Set', 'RegExp', 'ArrayBuffer']);

/** Names the part that has changed, and the remedy, but no data. `arrivedValue` is undefined if nothing arrived. */
export function describeObstacle(value: unknown, arrivedValue: unknown, classes: ClassList): string {
  const seen = new Set<unknown>();
  let firstMendable: string | undefined;
  // The loop also visits what it appends.
  const parts = [{ path: [] as PropertyKey[], original: value, arrived: arrivedValue }];
  for (const { path, original, arrived } of parts) {
    const problem = seen.has(original) ? undefined : findProblem(original, arrived, classes);
    // Listing a class is no remedy if another part can never travel, as in a Mongoose document.
    if (problem?.endsWith(LAST_RESORT)) return `${subjectOf(path)} ${problem}`;
    if (problem !== undefined) firstMendable ??= `${subjectOf(path)} ${problem}`;
    if (!isObject(original) || seen.has(original)) continue;
    seen.add(original);
    const arrivedChildren = childrenOf(arrived);
    for (const [name, child] of childrenOf(original)) {
      if (name === 'constructor' && child === constructorOf(original)) continue;
      parts.push({ path: [...path, name], original: child, arrived: arrivedChildren.get(name) });
    }
  }
  return firstMendable ?? `If it has a "revive" function, that throws or changes the data. ${LAST_RESORT}`;
}

function subjectOf(path: readonly PropertyKey[]): string {
  return path.length === 0 ? 'The value' : `Its part ${quotePath(path)}`;
}

function findProblem(original: unknown, arrived: unknown, classes: ClassList): string | undefined {
  if (typeof original === 'function' || typeof original === 'symbol') return `is a ${typeof original}. ${LAST_RESORT}`;
  if (!isObject(original) || ArrayBuffer.isView(original)) return undefined;
  if (types.isProxy(original)) return `is a Proxy. ${LAST_RESORT}`;
  const type = constructorOf(original);
  if (type === undefined) return `has no prototype. ${LAST_RESORT}`;
  const instance = `is an instance of ${JSON.stringify(nameOf(original, type))}`;
  if (hasHiddenProperty(original))
    return `${instance}, with a getter, a symbol or a property that is not enumerable. ${LAST_RESORT}`;
  if (!BUILT_INS.has(type.name) && classes.classOf(original) === undefined) {
    if (hasHiddenState(type)) return `${instance}, which has #private or built-in state. ${LAST_RESORT}`;
    const isRevived = isObject(arrived) && constructorOf(arrived) === type;
    if (!isRevived && isConstant(original)) return `${instance}, and a constant. Look it up in a "revive" function.`;
    if (!isRevived && Object.keys(original).length === 0)
      return `${instance} without properties, which may keep its state elsewhere. ${LAST_RESORT}`;
    if (!isRevived) return `${instance}. Add that class to the cache's option "classes".`;
  }
  const isThawed = Object.isFrozen(original) && !Object.isFrozen(arrived);
  return isThawed ? 'is frozen. Pass a "revive" function that freezes it again.' : undefined;
}

function constructorOf(object: object): Class | undefined {
  const prototype: object | null = Object.getPrototypeOf(object);
  const own: unknown = Object.getOwnPropertyDescriptor(object, 'constructor')?.value;
  const type = typeof own === 'function' && own.prototype === prototype ? own : prototype?.constructor;
  return typeof type === 'function' ? type : undefined;
}

/** A library's class may be minified, as `Decimal` is. */
function nameOf(object: { readonly [Symbol.toStringTag]?: unknown }, type: Class): string {
  const tag = object[Symbol.toStringTag];
  return typeof tag === 'string' && !BUILT_INS.has(tag) ? tag : type.name;
}

function hasHiddenProperty(object: object): boolean {
  const builtIn = Array.isArray(object) ? 'length' : 'lastIndex';
  return Reflect.ownKeys(object).some(name => {
    const { enumerable, get } = Object.getOwnPropertyDescriptor(object, name)!;
    return typeof name === 'symbol' || get !== undefined || (!enumerable && name !== builtIn);
  });
}
