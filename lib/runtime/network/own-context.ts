import { createEmptyResource } from '../../shared/index.js';

/** The async context of all callbacks, so that no handler inherits the `AsyncLocalStorage` state of the last emit. */
export const ownContext = createEmptyResource();
