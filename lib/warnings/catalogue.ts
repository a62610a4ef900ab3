import type { WarningCode } from '../shared/index.js';
import { ADAPTER_WARNINGS } from './adapter.js';
import { CACHE_WARNINGS } from './cache.js';
import { CLUSTER_WARNINGS } from './cluster.js';
import { CONFIG_WARNINGS } from './config.js';
import type { WarningEntry } from './entry.js';
import { EVENT_WARNINGS } from './event.js';
import { GROUP_WARNINGS } from './group.js';
import { HANDLER_WARNINGS } from './handler.js';
import { KEYV_WARNINGS } from './keyv.js';
import { MODULE_WARNINGS } from './module.js';
import { NETWORK_WARNINGS } from './network.js';
import { REQUEST_WARNINGS } from './request.js';
import { SHUTDOWN_WARNINGS } from './shutdown.js';

/** By their headings in docs/reference/warnings.md, which `npm run docs` generates from them. */
export const SECTIONS = {
  Configuration: CONFIG_WARNINGS,
  Cluster: CLUSTER_WARNINGS,
  Network: NETWORK_WARNINGS,
  Module: MODULE_WARNINGS,
  Handlers: HANDLER_WARNINGS,
  Events: EVENT_WARNINGS,
  'Queue groups': GROUP_WARNINGS,
  Requests: REQUEST_WARNINGS,
  Shutdown: SHUTDOWN_WARNINGS,
  Cache: CACHE_WARNINGS,
  'Keyv store': KEYV_WARNINGS,
  Adapters: ADAPTER_WARNINGS,
};

/** Only the command line imports this, so that no application loads the texts. */
export const CATALOGUE: Readonly<Record<WarningCode, WarningEntry>> = {
  ...CONFIG_WARNINGS,
  ...CLUSTER_WARNINGS,
  ...NETWORK_WARNINGS,
  ...MODULE_WARNINGS,
  ...HANDLER_WARNINGS,
  ...EVENT_WARNINGS,
  ...GROUP_WARNINGS,
  ...REQUEST_WARNINGS,
  ...SHUTDOWN_WARNINGS,
  ...CACHE_WARNINGS,
  ...KEYV_WARNINGS,
  ...ADAPTER_WARNINGS,
};
