/** Request namespace of the status service. */
export const STATUS_NAMESPACE = 'gwyh';

/** Keeps Nest patterns apart from other names served on the same node. */
export const NEST_NAMESPACE = 'nest';

/** A member advertises the patterns of a group as names in this namespace, followed by the group's name. */
export const GROUP_NAMESPACE = 'gwyh.queue:';

/** Begins the full name of each request with which a cache asks the home of a key. */
export const CACHE_FETCH_PREFIX = 'gwyh.cache\0fetch';

export const PROBE_CHANNEL = 'gwyh.probe';

/**
 * Stands for the service of a member that has not named one, and has no package.json.
 *
 * @publicApi
 */
export const UNKNOWN_SERVICE = '(unknown)';

/** The adapters are built on the public API, so their names, which start with `gwyh:`, have to pass. */
export function isReservedNamespace(namespace: unknown): boolean {
  return namespace === NEST_NAMESPACE || (typeof namespace === 'string' && /^gwyh(?!:)/.test(namespace));
}

/** False for this library's own requests, such as a confirmed invalidation. They never wait for other messages. */
export function isApplicationNamespace(namespace: string): boolean {
  return namespace === NEST_NAMESPACE || !isReservedNamespace(namespace);
}

/** A member advertises this name in `STATUS_NAMESPACE` until its application is initialised. Callers prefer the others. */
export const STARTING_NAME = 'starting';

/** A member lists this key in place of the names that it has withdrawn at shutdown. It has no handler. */
export const DRAINING_KEY = `${STATUS_NAMESPACE}\0draining`;
