import { deserialize, serialize } from 'node:v8';
import type { ValueFunction } from '../base/cache-options.js';
import { fingerprintOf } from './fingerprint.js';

export interface EncodedValue {
  readonly body: Uint8Array;
  readonly fingerprint: string;
}

/** Returns the reason instead if the value is too large, or would not arrive the same. */
export function encodeValue(
  value: unknown,
  revive: ValueFunction | undefined,
  maxBytes: number,
): EncodedValue | 'size' | 'class' {
  try {
    const body = serialize(value);
    if (body.length > maxBytes) return 'size';
    const fingerprint = fingerprintOf(value);
    // Deserialized bytes are views of the body, and `revive` may modify them.
    const arrived = decodeValue({ body: new Uint8Array(body), fingerprint }, revive);
    return arrived === undefined ? 'class' : { body, fingerprint };
  } catch {
    return 'class';
  }
}

/** Undefined unless the result equals the original. The reader may run other code than the replica that loaded it. */
export function decodeValue({ body, fingerprint }: EncodedValue, revive: ValueFunction | undefined): unknown {
  try {
    const plain: unknown = deserialize(body);
    const value = revive === undefined || plain === null ? plain : revive(plain);
    return fingerprintOf(value) === fingerprint ? value : undefined;
  } catch {
    return undefined;
  }
}
