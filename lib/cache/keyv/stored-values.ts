import { LRUCache } from 'lru-cache';
import type { Class } from '../base/cache-options.js';
import { isObject } from '../base/difference.js';
import { estimateBytes } from '../base/estimate-bytes.js';
import { digestOf } from '../base/invalidation.js';
import { isClass, typeOf } from '../values/classes.js';
import { Snapshot } from '../values/snapshot.js';
import { type EncodedValue, type Refusal, ValueCodec } from '../values/value-codec.js';
import type { StoredValue } from './row.js';

/** Copying a snapshot is quicker than decoding. Their encoded forms may add up to this share of `maxBytes`. */
const SNAPSHOT_SHARE = 1 / 16;
const MIN_SNAPSHOT_BYTES = 256;

/** Taking a snapshot costs several decodings, so one read in this many replaces another's. */
const REPLACEMENT_INTERVAL = 32;

/** A minifier gives a shorter name to another class in the next build. */
const MIN_NAME_LENGTH = 3;

/** What V8 serializes as it is. By name, because Jest has its own copies. */
const DATA_CLASS = /^(Object|Array|Date|Map|Set|RegExp|ArrayBuffer|Buffer|(Big)?(Int|Uint|Float)\d+(Clamped)?Array)$/;

const TOO_LARGE = 'It is larger than "maxMessageBytes". Raise that, or store smaller parts.';

export interface Encoding {
  readonly value: StoredValue;
  /** Why the value cannot travel, with the remedy. */
  readonly obstacle?: string;
  /** A class that the other replicas may not know. */
  readonly unlisted?: Class | undefined;
}

/** Converts values to the form in which the store holds and sends them. Each read gets a copy of its own. */
export class StoredValues {
  private readonly codec: ValueCodec;
  private readonly listed = new Set<Class>();
  private readonly snapshots: LRUCache<StoredValue, Snapshot>;
  private decodings = 0;

  constructor(maxMessageBytes: number, maxBytes: number) {
    this.codec = new ValueCodec([], maxMessageBytes);
    this.snapshots = new LRUCache({
      maxSize: Math.ceil(Math.min(maxBytes, Number.MAX_SAFE_INTEGER) * SNAPSHOT_SHARE),
      sizeCalculation: (_snapshot, { bytes }) => Math.max(bytes, MIN_SNAPSHOT_BYTES),
    });
  }

  /** Call when the store no longer holds the value. */
  release(stored: StoredValue | undefined): void {
    if (stored !== undefined) this.snapshots.delete(stored);
  }

  list(classes: readonly Class[]): void {
    for (const type of classes) {
      this.listed.add(type);
      this.codec.classes.add(type, type.name.length < MIN_NAME_LENGTH ? undefined : type.name);
    }
  }

  /** Learns the value's classes. Returns the reason as a clause if it cannot even be copied. */
  encode(value: unknown, maxBodyBytes: number): Encoding | string {
    const plain = this.codec.encodeData(value, 'if-plain');
    if (plain !== undefined && plain.body.length <= maxBodyBytes) return { value: storedForm(plain) };
    if (typeof value === 'string')
      return { value: { snapshot: { copy: () => value }, bytes: value.length }, obstacle: TOO_LARGE };
    const snapshot = typeof value === 'object' ? Snapshot.of(value!) : `it is a ${typeof value}`;
    if (typeof snapshot === 'string') return snapshot;
    const types = [...snapshot.prototypes].map(prototype => (prototype === null ? Object : typeOf(prototype)));
    const classes = types.filter(type => type === undefined || !isDataClass(type));
    for (const type of classes) if (type !== undefined) this.codec.classes.add(type);
    // Data without classes hides no fields, so it may arrive thawed, or with a prototype that it lacked.
    const data = classes.length === 0 ? this.codec.encodeData(value, 'as-it-is') : undefined;
    const encoded: EncodedValue | Refusal = data ?? this.codec.encode(value, undefined);
    if ('body' in encoded && encoded.body.length <= maxBodyBytes)
      return { value: storedForm(encoded), unlisted: classes.find(type => !this.listed.has(type!)) };
    const obstacle = (encoded as Refusal).obstacle?.replace(', or set "distribute: false"', '') ?? TOO_LARGE;
    return { value: { snapshot, bytes: estimateBytes(value, Infinity) + snapshot.overheadBytes }, obstacle };
  }

  /** Undefined if this replica does not know one of the value's classes. */
  decode(stored: StoredValue): unknown {
    const snapshot = stored.snapshot ?? this.snapshots.get(stored);
    if (snapshot !== undefined) return snapshot.copy();
    const value = this.codec.decode(stored as EncodedValue, undefined);
    const hasRoom = this.snapshots.calculatedSize + stored.bytes + MIN_SNAPSHOT_BYTES <= this.snapshots.maxSize;
    this.decodings++;
    if (!isObject(value) || !(hasRoom || this.decodings % REPLACEMENT_INTERVAL === 0)) return value;
    const taken = Snapshot.of(value);
    if (typeof taken !== 'string') this.snapshots.set(stored, taken);
    return value;
  }
}

/** An entity may have the name of a built-in class. */
function isDataClass(type: Class): boolean {
  return DATA_CLASS.test(type.name) && !isClass(type);
}

/** Hashes what Keyv would serialize, as release 0.16.0 does. Undefined if equal texts would not show equal values. */
export function digestOfValue(value: unknown, { isText }: StoredValue): string | undefined {
  if (isText) return digestOf(value as string);
  try {
    return digestOf(`{"value":${JSON.stringify(value, refuseInstance)}`);
  } catch {
    return undefined;
  }
}

function refuseInstance(this: Record<string, unknown>, name: string, json: unknown): unknown {
  const part = this[name];
  const type = typeof part === 'object' && part !== null ? part.constructor?.name : 'Object';
  if (type !== 'Object' && type !== 'Array' && type !== 'Date') throw new TypeError('Not plain data');
  return json;
}

/** The serializer's buffer has room to spare. */
function storedForm({ body, fingerprint }: EncodedValue): StoredValue {
  return { body: new Uint8Array(body), fingerprint, bytes: body.length };
}
