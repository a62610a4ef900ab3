import type { Keyv } from 'keyv';

const BUFFER_PREFIX = ':base64:';

/** Gives a Keyv 5 a quicker equivalent of its default deserializer. Leaves an application's own one alone. */
export function useQuickDeserializer(keyv: Keyv): void {
  // The application may have another copy of the package. A subclass may have another default.
  const OwnKeyv = keyv.constructor as new () => Keyv;
  const isKeyvItself = Object.hasOwn(OwnKeyv.prototype as object, 'deserialize');
  if (isKeyvItself && keyv.deserialize === new OwnKeyv().deserialize) keyv.deserialize = deserialize;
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
