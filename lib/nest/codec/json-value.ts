import { types } from 'node:util';
import { GwyhEncodeError } from '../errors/gwyh.errors.js';
import { tooLargeError } from './event-codec.js';
import { EventProblem, EventTooLarge, propertyAccessor, within } from './event-problems.js';
import { indexedBytes, isError } from './event-types.js';

/** TypeScript 6, which TypeDoc uses, does not declare it. */
const { isRawJSON } = JSON as JSON & { isRawJSON: (value: unknown) => value is { rawJSON: string } };

/**
 * The value as Nest's own transports deliver it. Throws a GwyhEncodeError if JSON cannot hold it, and a
 * GwyhMessageTooLargeError as soon as its encoding is certain to pass `maxBytes`.
 */
export function toJsonValue(pattern: string, data: unknown, maxBytes: number, action: 'emit' | 'send'): unknown {
  try {
    // In Nest's packet, a toJSON() gets this key.
    return new JsonCopy(maxBytes).of(data, 'data');
  } catch (cause) {
    if (cause instanceof EventTooLarge) throw tooLargeError(pattern, cause.bytes, maxBytes, action);
    // An EventProblem references the data, which would end up in logs.
    const options = cause instanceof EventProblem ? undefined : { cause };
    const problem = `"payloads" is "json", and ${describeFailure(cause)}. Convert the value, or give it a toJSON().`;
    throw new GwyhEncodeError(pattern, problem, options, action);
  }
}

function describeFailure(cause: unknown): string {
  if (cause instanceof EventProblem) return cause.describe();
  return isError(cause) ? `the conversion failed: ${cause.message}` : 'a getter or toJSON() threw';
}

/**
 * Gives the result of `JSON.parse(JSON.stringify(value))`. The two calls cannot stop at a size limit: even a replacer
 * sees a Buffer only after it has become an array.
 */
class JsonCopy {
  /** A lower bound of the copy's size in MessagePack. */
  private bytes = 0;
  private readonly ancestors: object[] = [];

  constructor(private readonly maxBytes: number) {}

  /** Returns undefined for a value that JSON omits. */
  of(value: unknown, key: string | number): unknown {
    const mayHaveToJson = typeof value === 'object' || typeof value === 'function' || typeof value === 'bigint';
    const toJSON = mayHaveToJson ? (value as { toJSON?: unknown } | null)?.toJSON : undefined;
    if (toJSON === Buffer.prototype.toJSON && Buffer.isBuffer(value) && hasStandardBufferJson()) {
      return this.buffer(value);
    }
    if (typeof toJSON === 'function') value = toJSON.call(value, String(key));
    return typeof value === 'object' && value !== null ? this.object(value) : this.primitive(value);
  }

  private primitive(value: unknown): unknown {
    if (value === undefined || typeof value === 'function' || typeof value === 'symbol') return undefined;
    if (typeof value === 'bigint') throw new EventProblem('is a BigInt');
    this.count(typeof value === 'string' ? 1 + value.length : 1);
    if (typeof value !== 'number') return value;
    if (!Number.isFinite(value)) return null;
    return Object.is(value, -0) ? 0 : value;
  }

  private object(value: object): unknown {
    const isArray = Array.isArray(value);
    if (!isArray && Object.getPrototypeOf(value) !== Object.prototype) {
      if (types.isBoxedPrimitive(value) && !types.isSymbolObject(value)) return this.primitive(unbox(value));
      if (isRawJSON(value)) return this.primitive(JSON.parse(value.rawJSON));
      if (types.isTypedArray(value)) this.checkSize(indexedBytes(value.length));
    }
    if (this.ancestors.includes(value)) throw new EventProblem('is a circular reference');
    this.count(1);
    this.ancestors.push(value);
    const copy = isArray ? this.elements(value) : this.properties(value as Record<string, unknown>);
    this.ancestors.pop();
    return copy;
  }

  private elements(value: readonly unknown[]): unknown[] {
    const { length } = value;
    this.checkSize(length);
    const copy: unknown[] = [];
    try {
      for (let i = 0; i < length; i++) copy.push(this.of(value[i], i) ?? null);
    } catch (error) {
      throw within(error, value, `[${copy.length}]`);
    }
    return copy;
  }

  private properties(value: Record<string, unknown>): object {
    const copy: Record<string, unknown> = {};
    for (const key of Object.keys(value)) {
      try {
        if (key === '__proto__') {
          // The writer omits this property, so its value does not matter.
          Object.defineProperty(copy, key, { value: null, enumerable: true });
          continue;
        }
        const property = this.of(value[key], key);
        if (property === undefined) continue;
        this.count(1 + key.length);
        copy[key] = property;
      } catch (error) {
        throw within(error, value, propertyAccessor(key));
      }
    }
    return copy;
  }

  private buffer(value: Buffer): object {
    this.count(value.length);
    // In MessagePack, a number from 128 on takes a second byte.
    let secondBytes = 0;
    for (let i = 0; i < value.length; i++) secondBytes += value[i]! >> 7;
    this.count(secondBytes);
    return value.toJSON();
  }

  private count(bytes: number): void {
    this.checkSize(bytes);
    this.bytes += bytes;
  }

  private checkSize(more: number): void {
    if (this.bytes + more > this.maxBytes) throw new EventTooLarge(this.bytes + more);
  }
}

/** Some applications replace the method, to send Base64 for example. */
function hasStandardBufferJson(): boolean {
  return Array.isArray(Buffer.alloc(0).toJSON()?.data);
}

function unbox(value: object): unknown {
  if (types.isNumberObject(value)) return Number(value);
  return types.isStringObject(value) ? String(value) : value.valueOf();
}
