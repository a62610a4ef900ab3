import { createEmptyResource } from '../../shared/index.js';

/**
 * The async context of all callbacks. Otherwise handlers of remote events would inherit the `AsyncLocalStorage` state
 * (user, tenant, trace) of the request that emitted last.
 */
export const ownContext = createEmptyResource();
