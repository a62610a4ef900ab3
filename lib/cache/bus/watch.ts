import type { BroadcastMeta, CacheStatus, GwyhNode } from '../../runtime/index.js';
import { parseId } from '../base/cache-name.js';
import { CACHE_NAMESPACE, CACHE_TYPES, nullTag, pathOf } from '../base/invalidation.js';
import { decode } from './invalidation-codec.js';

/** An invalidation in the application's words. */
export interface SeenInvalidation {
  readonly type?: CacheStatus['type'];
  /** `set` is the Keyv store's, and drops the copies that have another value. `nulls` follows a write that has failed. */
  readonly kind: 'key' | 'tag' | 'set' | 'nulls' | 'clear' | 'unreadable';
  readonly name?: string;
  readonly namespace: readonly string[];
}

/** For a tool, whose node has no cache. */
export function watchInvalidations(
  node: GwyhNode,
  listener: (seen: SeenInvalidation, origin: BroadcastMeta['origin']) => void,
): void {
  const channel = node.channel(CACHE_NAMESPACE, { ordered: false });
  channel.onBroadcast((payload, { origin }) => listener(describe(payload), origin));
}

function describe(payload: Uint8Array): SeenInvalidation {
  const message = decode(payload);
  if (message === undefined) return { kind: 'unreadable', namespace: [] };
  const { kind, id, digest } = message.invalidation;
  const type = CACHE_TYPES[message.topic];
  const { name, namespace } = parseId(message.topic, id);
  if (kind === 'all' || name === undefined)
    return { type, kind: id === nullTag(namespace.reduce(pathOf, '')) ? 'nulls' : 'clear', namespace };
  return { type, kind: digest === undefined ? kind : 'set', name, namespace };
}
