/** MessagePack extension types, which are part of the wire format. A node drops an event with an unknown one. */
export const EventExtension = {
  /** `undefined`: missing data followed by metadata, or a member of a Map or Set. Empty body. */
  Absent: 0,
  /** An integer of any size, two's complement, big-endian, at least one byte. */
  BigInt: 1,
  /** A Node `Buffer`, so that it arrives as one. Plain MessagePack bin is a `Uint8Array`. */
  Buffer: 2,
  /** A MessagePack array of keys and values in turn. */
  Map: 3,
  /** A MessagePack array of members. */
  Set: 4,
  /** A `Date`; MessagePack's own timestamp type. */
  Timestamp: -1,
} as const;

/** Maximum nesting depth that `emit()` accepts, the envelope included. */
export const MAX_DEPTH = 100;

/** Maximum nesting of Maps and Sets. Each restarts the count towards {@link MAX_DEPTH}. */
export const MAX_NESTED_COLLECTIONS = 4;

/** Maximum nesting depth when reading. Covers everything that can be emitted. */
export const MAX_READ_DEPTH = (MAX_NESTED_COLLECTIONS + 1) * (MAX_DEPTH + 1);

export function bigIntToBytes(value: bigint): Uint8Array {
  const magnitude = value < 0n ? ~value : value;
  // Always leaves at least one bit above the magnitude, for the sign.
  const length = (magnitude.toString(16).length >> 1) + 1;
  const digits = BigInt.asUintN(length * 8, value).toString(16);
  return Buffer.from(digits.padStart(length * 2, '0'), 'hex');
}

export function bigIntFromBytes(bytes: Uint8Array): bigint {
  if (bytes.length === 0) throw new RangeError('a bigint has no bytes');
  const digits = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex');
  return BigInt.asIntN(bytes.length * 8, BigInt(`0x${digits}`));
}
