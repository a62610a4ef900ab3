import { types } from 'node:util';
import type { Keyv } from 'keyv';

const BUFFER_PREFIX = ':base64:';

/** Gives a Keyv 5 quicker equivalents of its default serializer and deserializer. Leaves an application's own alone. */
export function useQuickJson(keyv: Keyv): void {
  // The application may have another copy of the package. A subclass may have another default.
  const OwnKeyv = keyv.constructor as new () => Keyv;
  if (!Object.hasOwn(OwnKeyv.prototype as object, 'deserialize')) return;
  const defaults = new OwnKeyv();
  if (keyv.deserialize === defaults.deserialize) keyv.deserialize = deserialize;
  if (keyv.serialize !== defaults.serialize) return;
  keyv.serialize = data => (isPlainJson(data) ? JSON.stringify(data) : defaults.serialize!(data));
}

/** Whether Keyv writes the value exactly as `JSON.stringify()` does. Instances compare the digests of that text. */
function isPlainJson(value: unknown): boolean {
  if (typeof value === 'string') return value[0] !== ':';
  if (typeof value !== 'object') return value === undefined || typeof value === 'number' || typeof value === 'boolean';
  if (value === null) return true;
  if ('toJSON' in value)
    return value.toJSON === Date.prototype.toJSON && types.isDate(value) && !Number.isNaN(value.getTime());
  // Keyv skips the holes of an array, and writes its named properties.
  if (Array.isArray(value))
    return !value.includes(undefined) && Object.keys(value).length === value.length && value.every(isPlainJson);
  // Only `JSON.stringify()` unwraps a boxed primitive and the result of `JSON.rawJSON()`.
  if ('rawJSON' in value || Object.prototype.toString.call(value) !== '[object Object]') return false;
  return Object.values(value).every(isPlainJson);
}

/** Keyv passes a reviver to `JSON.parse()`, which makes that several times slower than a walk afterwards. */
function deserialize<Envelope>(text: string): Envelope {
  return revive(JSON.parse(text)) as Envelope;
}

/** Keyv writes a buffer as a string with a prefix, and escapes other strings that begin with a colon by a second one. */
function revive(value: unknown): unknown {
  if (typeof value === 'string') {
    if (value[0] !== ':') return value;
    return value.startsWith(BUFFER_PREFIX) ? Buffer.from(value.slice(BUFFER_PREFIX.length), 'base64') : value.slice(1);
  }
  if (Array.isArray(value)) {
    for (let i = 0; i < value.length; i++) value[i] = revive(value[i]);
  } else if (typeof value === 'object' && value !== null) {
    reviveProperties(value as Record<string, unknown>);
  }
  return value;
}

function reviveProperties(object: Record<string, unknown>): void {
  for (const name in object) {
    // V8 optimizes this form away within `for...in`, unlike `Object.hasOwn()`.
    if (!Object.prototype.hasOwnProperty.call(object, name)) continue;
    const part = object[name];
    const revived = revive(part);
    if (revived !== part) object[name] = revived;
  }
}
