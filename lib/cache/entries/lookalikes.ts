// Objects that are no providers, such as guards and those from `ModuleRef.create()`. One for each tenant must not share its
// entries, but one for each job should. So only those with identical fields get the same name.
import { hasMembers, type ProviderName } from '../../shared/index.js';
import { MIN_TRACKED_KEYS } from '../base/cache-options.js';
import { digestOf } from '../base/invalidation.js';
import type { BusClient } from '../bus/bus-client.js';
import { hasHiddenState } from '../values/class-list.js';

const TOO_MANY =
  'Thousands of objects that are no providers share no cached values, because their fields differ (reason: fields). Move the methods with @GwyhCached() to a provider.';

/** An object loses `fields` when one of them changes. It then has a name of its own, so that a counter costs one load. */
const known = new WeakMap<object, { readonly name: ProviderName; readonly fields?: readonly unknown[] }>();
const byFields = new Map<string, ProviderName>();
const ids = new WeakMap<WeakKey, number>();
let lastId = 0;

export const createName = (): ProviderName => ({ text: '', doubt: 'lazy' });

/** Undefined until `nameLookalike()` has seen the object, and again when it first changes a field. */
export function findLookalike(object: object): ProviderName | undefined {
  const { name, fields } = known.get(object) ?? {};
  return fields === undefined || areIdentical(fields, fieldsOf(object)) ? name : undefined;
}

export function nameLookalike(object: object, client: BusClient): ProviderName {
  if (byFields.size >= MIN_TRACKED_KEYS) {
    byFields.clear();
    client.warn('GWYH_CACHE_NOT_CACHED', TOO_MANY, 'fields');
  }
  const prototype = Object.getPrototypeOf(object);
  const fields = fieldsOf(object);
  // Many classes create a logger for each instance, which selects no data.
  const data = fields.map(field => (hasMembers(field, 'error', 'warn', 'debug') ? null : field));
  const isAlone = known.has(object) || hasHiddenState(prototype.constructor);
  const state = isAlone ? [Symbol()] : [prototype, ...Reflect.ownKeys(object), ...data];
  const name = byFields.getOrInsertComputed(digestOf(JSON.stringify(state.map(identityOf))), createName);
  known.set(object, known.has(object) ? { name } : { name, fields });
  return name;
}

export function areIdentical(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((each, index) => Object.is(each, b[index]));
}

/** Runs no getter. */
function fieldsOf(object: object): unknown[] {
  const descriptors = Reflect.ownKeys(object).map(name => Object.getOwnPropertyDescriptor(object, name)!);
  return descriptors.map(({ get, value }) => get ?? value);
}

/** Equal contents would not do, since two empty maps may be filled differently. */
function identityOf(value: unknown): string | number {
  const isUnique = typeof value === 'symbol' ? Symbol.keyFor(value) === undefined : Object(value) === value;
  return isUnique ? ids.getOrInsertComputed(value as WeakKey, () => ++lastId) : `${typeof value} ${String(value)}`;
}
