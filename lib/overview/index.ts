/** Turns the members' statuses into services, for the command line and the dashboard. Not an entry point. */
export { type CacheTrend, followCaches, keepsFlushing } from './cache-trends.js';
export { findHideable } from './internal-patterns.js';
export { handles } from './recipients.js';
export { handlersOf, hostOf, namesOf, type Observation, serviceOf } from './observation.js';
export { type Rates, ratesBetween } from './rates.js';
export { summarize } from './services.js';
export type * from './views.js';
