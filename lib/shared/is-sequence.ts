import { types } from 'node:util';

/** Whether `Object.keys()` and a spread would create a key for each element of the value, perhaps millions. */
export function isSequence(value: unknown): boolean {
  return (typeof value === 'string' || Array.isArray(value) || types.isTypedArray(value)) && value.length > 0;
}
