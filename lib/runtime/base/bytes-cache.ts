import { LookupCache } from '../../shared/index.js';

/** Remembers what recurring bytes stand for. A hit allocates nothing. */
export class BytesCache<Value> {
  /** By a hash of the bytes. */
  private readonly entries = new LookupCache<number, { readonly bytes: Uint8Array; readonly value: Value }>();

  /** @param parse a result of undefined is not remembered. */
  constructor(private readonly parse: (bytes: Buffer) => Value) {}

  get(source: Uint8Array, start: number, end: number): Value {
    let hash = 0;
    for (let i = start; i < end; i++) hash = (Math.imul(hash, 31) + source[i]!) & 0x3fff_ffff;
    const known = this.entries.get(hash);
    let isSame = known?.bytes.length === end - start;
    for (let i = start; isSame && i < end; i++) isSame = known!.bytes[i - start] === source[i];
    if (isSame) return known!.value;
    const bytes = Buffer.from(source.subarray(start, end));
    const value = this.parse(bytes);
    // The Buffer would keep its pool in memory.
    if (value !== undefined) this.entries.offer(hash, { bytes: new Uint8Array(bytes), value });
    return value;
  }
}
