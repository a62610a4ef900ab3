import { DefaultDeserializer, deserialize as deserializeWithRuntime } from 'node:v8';

/** A documented hook, which the types of Node.js leave out. */
const READ_VIEW = '_readHostObject';
const BaseDeserializer = DefaultDeserializer as new (
  body: Uint8Array,
) => DefaultDeserializer & { [READ_VIEW](): ArrayBufferView };

class CopyingDeserializer extends BaseDeserializer {
  override [READ_VIEW](): ArrayBufferView {
    const view = super[READ_VIEW]();
    const memory = view.buffer.slice(view.byteOffset, view.byteOffset + view.byteLength);
    return Buffer.isBuffer(view) ? Buffer.from(memory) : Reflect.construct(view.constructor, [memory]);
  }
}

/** Bun and V8 cannot read each other's serialization. Only V8's begins with 0xff. */
export const ownFormat = (): 'bun' | 'v8' => (process.versions.bun === undefined ? 'v8' : 'bun');
export const isForeign = (body: Uint8Array): boolean => (body[0] === 0xff ? 'v8' : 'bun') !== ownFormat();

/** Unlike `v8.deserialize()`, it gives each buffer and typed array its own memory, and no view of other data. */
export function deserialize(body: Uint8Array): unknown {
  // Bun has no deserializer class, and copies by itself.
  if (ownFormat() === 'bun') return deserializeWithRuntime(body);
  const deserializer = new CopyingDeserializer(body);
  deserializer.readHeader();
  return deserializer.readValue();
}
