/** What a store finds out about its place in a Nest application. */
import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { GwyhError, ownValue } from '../../shared/index.js';

/** The parts of Keyv 5 and 6 that decide what a store gets. */
interface Wrapper {
  serialize?: unknown;
  deserializeData?: (data: unknown) => Promise<unknown>;
  serialization?: { stringify(data: unknown): unknown; parse(text: string): unknown } | undefined;
  compression?: unknown;
  readonly encryption?: unknown;
}

export interface Placement {
  /** The options of the CacheModule that lists the store itself. CacheModule may give them only to a Keyv that it creates. */
  readonly ttl: unknown;
  readonly namespace: string | undefined;
  /** Undefined if no cache manager lists the store. */
  readonly hasSecondStore: boolean | undefined;
  /** The Keyvs around the store that are providers, or in a cache manager. `@nestjs/cache-manager` 3 always creates one. */
  readonly wrappers: readonly Wrapper[];
}

const connected = new WeakSet<Wrapper>();

const storesOf = (provider: unknown): unknown[] => [ownValue(provider, 'stores')].flat();

/** @param isStore recognizes the store, which may be behind a Proxy. */
export function findPlacement(node: GwyhNode, isStore: (candidate: unknown) => boolean): Placement {
  const providers = cacheInternalsOf(node).listProviders?.() ?? [];
  const isWrapper = (candidate: unknown): candidate is Wrapper => isStore(ownValue(candidate, '_store'));
  const lists = providers.map(storesOf).filter(list => list.some(each => isStore(each) || isWrapper(each)));
  const owners = providers.filter(provider => storesOf(provider).some(isStore));
  const optionOf = (name: string): string | number | undefined =>
    owners.map(owner => ownValue(owner, name)).find(value => typeof value === 'number' || typeof value === 'string');
  return {
    ttl: optionOf('ttl'),
    namespace: optionOf('namespace')?.toString(),
    hasSecondStore: lists.length === 0 ? undefined : lists.some(list => list.length > 1),
    wrappers: [...providers, ...lists.flat()].filter(isWrapper),
  };
}

/** Has a Keyv pass values on as they are. As JSON they would lose their classes, and with those their `@Exclude()`. */
export function bypassSerializer(keyv: Wrapper): void {
  if (connected.has(keyv)) return;
  if (keyv.encryption !== undefined) {
    throw new GwyhError(
      'A Keyv with "encryption" gives GwyhKeyvStore only JSON, in which @Exclude() hides nothing. Pass the store ' +
        'itself to CacheModule, or remove that option: values stay in memory, and travel encrypted.',
    );
  }
  connected.add(keyv);
  keyv.compression = undefined;
  const { serialization, deserializeData } = keyv;
  if (serialization !== undefined)
    keyv.serialization = { stringify: data => data, parse: text => serialization.parse(text) };
  if (deserializeData === undefined) return;
  keyv.serialize = undefined;
  // Keyv 5 takes an object from its store as deserialized in `get()`, but not in `getManyRaw()` and `iterator()`.
  keyv.deserializeData = async data => (typeof data === 'string' ? deserializeData.call(keyv, data) : data);
}
