/** What the command line needs of the caches. It is no entry point of the package. */
export type { CacheName } from './base/cache-name.js';
export { CHECK_RESULTS, CheckCounts, type PrefixChecks } from './base/check-counts.js';
export { meansNoCache } from './bus/confirmation.js';
export type { FoundEntry } from './bus/lookup.js';
export { type FindReply, RemoteCaches } from './bus/tool-requests.js';
export { watchInvalidations } from './bus/watch.js';
