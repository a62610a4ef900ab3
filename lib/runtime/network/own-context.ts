import { createEmptyResource } from '../base/async-context.js';

/**
 * The async context of all callbacks. Otherwise handlers of remote events would inherit the `AsyncLocalStorage` state
 * (user, tenant, trace) of the request that emitted last.
 */
export const ownContext = createEmptyResource();
