// Keyv's interface does not say why a key is read, so the store looks at the callers of a miss. What it does not
// recognize counts as the application's own code, whose values are never dropped.

/** How many frames lead through Keyv and cache-manager to `wrap()` or `CacheInterceptor`, and on into the application. */
const FRAMES = { libraries: 9, application: 20 };

const CACHE_MODULE_FILE = /@nestjs[/\\+]cache-manager/;
const CACHE_MANAGER_FILE = /node_modules[/\\]cache-manager[/\\]/;

/** A framework's functions await all jobs alike. */
const LIBRARY_FILE = /^node:|node_modules/;

/** The classes in which only the `intercept()` of `CacheInterceptor` reads the cache. */
const interceptorNames = new Set(['CacheInterceptor']);

/** Who has missed a key. A `set()` by the first two stores a value that they can load again. */
export type Reader = 'wrap' | 'interceptor' | 'application';

export function captureCallers(reach: keyof typeof FRAMES): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder: { stack?: NodeJS.CallSite[] } = {};
  // Unlike `util.getCallSites()`, this includes the functions that await the present one. Nothing is formatted.
  Reflect.set(Error, 'prepareStackTrace', (_error: Error, sites: NodeJS.CallSite[]) => sites);
  Reflect.set(Error, 'stackTraceLimit', FRAMES[reach]);
  Error.captureStackTrace(holder, captureCallers);
  const sites = holder.stack;
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return Array.isArray(sites) ? sites : [];
}

/** In a bundle, no file shows where a method comes from, and a class may have any name. */
export function learnInterceptors(interceptors: readonly { intercept: unknown }[]): void {
  for (const [name, namesakes] of Map.groupBy(interceptors, each => each.constructor.name))
    if (namesakes.every(readsOnlyPages)) interceptorNames.add(name);
}

/** An override that calls a `get()` itself may keep state. */
function readsOnlyPages(interceptor: { intercept?: unknown } | null): boolean {
  if (interceptor?.intercept === undefined) return false;
  const source = String(interceptor.intercept);
  if (source.includes('setHeadersWhenHttp')) return true;
  return !/(?<!reflector\.)\bget\b/.test(source) && readsOnlyPages(Object.getPrototypeOf(interceptor));
}

/** @param isRaw whether the store itself was asked for a value with its expiry, as only `wrap()` and `ttl()` do. */
export function findReader(callers: readonly NodeJS.CallSite[], isRaw: boolean): Reader {
  const sites = callers.slice(0, FRAMES.libraries);
  const names = sites.map(site => site.getFunctionName());
  // A minifier renames functions, but not the properties that hold them.
  const isNamed = (index: number, name: string): boolean =>
    names[index] === name || sites[index]?.getMethodName() === name;
  if (isRaw || sites.some((site, i) => names[i] === 'getRaw' && site.getTypeName() === 'Keyv'))
    return sites.some((_site, i) => isNamed(i, 'ttl')) ? 'application' : 'wrap';
  const index = names.indexOf('intercept');
  if (index === -1 || !isNamed(index - 1, 'get')) return 'application';
  const site = sites[index]!;
  const isInterceptor = interceptorNames.has(site.getTypeName()!) || CACHE_MODULE_FILE.test(site.getFileName() ?? '');
  return isInterceptor ? 'interceptor' : 'application';
}

/** The functions that await a read, and could have its `set()`. Names do not keep their closures alive. */
export function nameAwaiters(callers: readonly NodeJS.CallSite[], reader: Reader): string[] {
  const names = callers.filter(site => site.isAsync()).map(nameOfSite);
  return names.filter(name => (reader === 'wrap' ? CACHE_MANAGER_FILE.test(name) : !LIBRARY_FILE.test(name)));
}

/** The first function that is not on the way from a `get()` or `getRaw()` to the miss. */
export function nameLoader(callers: readonly NodeJS.CallSite[]): string | undefined {
  // The frames of Node.js that run a microtask stand between the synchronous callers and those that await them.
  const sites = callers.slice(1).filter(site => !/^get(Raw)?$/.test(site.getFunctionName() ?? ''));
  return sites.map(nameOfSite).find(name => !name.startsWith('node:'));
}

export function nameOfSite(site: NodeJS.CallSite): string {
  return `${site.getFileName() ?? 'node:'} ${site.getFunctionName()} ${site.getEnclosingLineNumber?.()}`;
}
