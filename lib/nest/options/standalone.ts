import { createNode, fallbackScopes, isUnset, nodeScope, resolveSettings } from '../../runtime/internal.js';
import type { GwyhNode } from '../../runtime/index.js';
import { GwyhOptionsError, REDACTED } from '../../shared/index.js';
import { type GwyhModuleOptionsInput, type ModuleSettings, resolveModuleSettings } from './gwyh.module-options.js';

/**
 * Options of a `GwyhServer` or `GwyhClientProxy` that creates its own node. Each ignores the options of the other.
 *
 * @publicApi
 */
export type GwyhTransportOptions = Omit<GwyhModuleOptionsInput, 'handlers' | 'inheritAppConfig'>;

const SILENT = { log() {}, warn() {}, error() {} };

/** Tells the constructors `(node, options?)` and `(options)` apart. */
export function isNode(first: unknown, second: unknown): first is GwyhNode {
  const node = first as Partial<GwyhNode> | null | undefined;
  return second !== undefined || typeof node?.start === 'function';
}

/** Throws a GwyhOptionsError for invalid options, including those that need access to the application. */
export function resolveStandalone(options: GwyhModuleOptionsInput): ModuleSettings {
  if (typeof options !== 'object' || options === null) {
    throw new GwyhOptionsError('options', REDACTED, 'pass an options object or a GwyhNode.');
  }
  if (!isUnset(options.inheritAppConfig)) {
    const fix = 'pass it as the second argument of connectMicroservice(), or to GwyhModule.';
    throw new GwyhOptionsError('inheritAppConfig', String(options.inheritAppConfig), fix);
  }
  return resolveModuleSettings(options, process.env);
}

/** Validates now and creates later: `ClientsModule.register()` constructs its client at import time. */
export function deferNode({ node: options }: ModuleSettings): () => GwyhNode {
  const scope = nodeScope.getStore();
  if (scope === undefined) resolveSettings({ ...options, logger: SILENT }, process.env);
  return () => createNode(options, scope ?? [...fallbackScopes].at(-1));
}
