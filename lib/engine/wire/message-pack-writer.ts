import { writeUint } from '../base/byte-order.js';

/** Undefined stands for nil. */
export type Value = number | string | Uint8Array | undefined | readonly Value[];

/**
 * Writes MessagePack values one after the other. Only what frames are made of: arrays, unsigned integers, binary, text
 * and nil. Frames have fixed shapes, so writing them field by field needs no object tree. They are cut from slabs, one
 * allocation for dozens of frames, and never copied. Any MessagePack library reads the result.
 */
export class MessagePackWriter {
  private buffer: Uint8Array;
  /** Caches `buffer.buffer`, whose getter costs more than creating a view. */
  private memory: ArrayBufferLike;
  /** Where the frame that is being written begins, and the one before ends. */
  private start = 0;
  private position = 0;

  /**
   * @param capacity max frame size in bytes, enforced by the callers.
   * @param takeSlab returns a slab of at least `capacity` bytes, which lives as long as any frame in it. Default: one
   * slab per frame.
   */
  constructor(
    private readonly capacity: number,
    private readonly takeSlab: () => ArrayBufferLike = () => new ArrayBuffer(capacity),
  ) {
    this.memory = takeSlab();
    this.buffer = new Uint8Array(this.memory);
  }

  /** Begins a frame. @param capacity for a frame that may exceed the usual one. A slab must hold it. */
  reset(capacity = this.capacity): void {
    if (this.buffer.length - this.start < capacity) {
      this.memory = this.takeSlab();
      this.buffer = new Uint8Array(this.memory);
      this.start = 0;
    }
    this.position = this.start;
  }

  /** The slab that holds the last frame taken, which ends at `end`. */
  get slab(): Uint8Array {
    return this.buffer;
  }

  get end(): number {
    return this.start;
  }

  /** Returns the frame written since `reset`. The caller may keep it. */
  take(): Uint8Array {
    const { start, position } = this;
    this.start = position;
    return new Uint8Array(this.memory, start, position - start);
  }

  /** Bytes written since `reset`. */
  get length(): number {
    return this.position - this.start;
  }

  /** Returns a whole frame. Frames that carry data are written field by field instead, to avoid the array. */
  frame(elements: readonly Value[]): Uint8Array {
    this.reset();
    this.value(elements);
    return this.take();
  }

  value(value: Value): void {
    if (typeof value === 'number') return this.uint(value);
    if (typeof value === 'string') return this.text(value);
    if (value === undefined) return this.nil();
    if (ArrayBuffer.isView(value)) return this.bytes(value);
    this.array(value.length);
    for (const element of value) this.value(element);
  }

  array(length: number): void {
    if (length < 16) this.byte(0x90 | length);
    else this.integer(0xdc, 2, length);
  }

  /** An integer from 0 to 2^53 - 1. */
  uint(value: number): void {
    if (value < 0x80) this.byte(value);
    else if (value < 0x100) this.integer(0xcc, 1, value);
    else if (value < 0x1_0000) this.integer(0xcd, 2, value);
    else if (value < 0x1_0000_0000) this.integer(0xce, 4, value);
    else this.integer(0xcf, 8, value);
  }

  bytes(value: Uint8Array): void {
    if (value.length < 0x100) this.integer(0xc4, 1, value.length);
    else this.integer(0xc5, 2, value.length);
    this.buffer.set(value, this.position);
    this.position += value.length;
  }

  /** Text of at most 255 bytes of UTF-8 (zones and the like). */
  text(value: string): void {
    const { buffer } = this;
    const start = this.position + 2;
    let length = 0;
    // For short ASCII text, a loop is faster than a call into the encoder.
    for (; length < Math.min(value.length, 255) && value.charCodeAt(length) < 0x80; length++) {
      buffer[start + length] = value.charCodeAt(length);
    }
    if (length < value.length) length = encoder.encodeInto(value, buffer.subarray(start, start + 255)).written;
    buffer[start - 2] = 0xd9;
    buffer[start - 1] = length;
    this.position = start + length;
  }

  /** Appends `length` bytes that are already encoded. All of `encoded` must fit: copying it is cheaper than a view. */
  raw(encoded: Uint8Array, length = encoded.length): void {
    this.buffer.set(encoded, this.position);
    this.position += length;
  }

  nil(): void {
    this.byte(0xc0);
  }

  private integer(head: number, size: number, value: number): void {
    this.byte(head);
    writeUint(this.buffer, this.position, size, value);
    this.position += size;
  }

  private byte(value: number): void {
    this.buffer[this.position++] = value;
  }
}

const encoder = new TextEncoder();

/** Bytes that `MessagePackWriter.bytes` needs for a value of this length. */
export function bytesSize(length: number): number {
  return length + (length < 0x100 ? 2 : 3);
}

/** Bytes that `MessagePackWriter.uint` needs for the value. */
export function uintSize(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x100) return 2;
  if (value < 0x1_0000) return 3;
  return value < 0x1_0000_0000 ? 5 : 9;
}
