/** Translates between ids, and the names by which an operator knows keys and tags. */
import { idOf, type Invalidation, nullTag, pathOf, type CacheTopic } from './invalidation.js';

/** What Keyv 5 uses if the application gives it no namespace. */
const KEYV_NAMESPACE = 'keyv';

/** A key or tag as the application writes it. */
export interface CacheName {
  readonly kind: 'key' | 'tag';
  readonly name: string;
  /** The outermost first. */
  readonly namespace: readonly string[];
}

export interface Target {
  readonly topic: CacheTopic;
  readonly invalidation: Invalidation;
}

/** Every id that the name can have. Depending on its version and options, Keyv puts its namespace before a key. */
export function targetsOf({ kind, name, namespace }: CacheName): Target[] {
  const target = (topic: CacheTopic, path: string, text: string): Target => ({
    topic,
    invalidation: { kind, id: idOf(path, text) },
  });
  const targets = [target('cache', namespace.reduce(pathOf, ''), name)];
  if (kind === 'tag' || namespace.length > 1) return targets;
  for (const each of namespace.length === 0 ? ['', KEYV_NAMESPACE] : namespace) {
    targets.push(target('keyv', pathOf('', each), name));
    if (each !== '') targets.push(target('keyv', pathOf('', each), `${each}:${name}`));
  }
  return targets;
}

/** The tags of a whole namespace and of its `null` values have no name. The name of a hashed id is that id. */
export function parseId(topic: CacheTopic, id: string): { namespace: string[]; name?: string } {
  const namespace: string[] = [];
  let rest = id;
  for (let prefix = /^(\d+):/.exec(rest); prefix !== null; prefix = /^(\d+):/.exec(rest)) {
    const end = prefix[0].length + Number(prefix[1]);
    namespace.push(rest.slice(prefix[0].length, end));
    rest = rest.slice(end);
  }
  const name = rest === '' || rest === nullTag('') ? undefined : rest.replace(/^\//, '');
  if (topic === 'cache') return { namespace, name };
  const [own = ''] = namespace;
  return {
    namespace: own === '' || own === KEYV_NAMESPACE ? [] : namespace,
    name: own !== '' && name?.startsWith(`${own}:`) ? name.slice(own.length + 1) : name,
  };
}
