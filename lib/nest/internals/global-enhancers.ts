import type { ApplicationConfig } from '@nestjs/core';
import { expectMethods } from './expect-of-nest.js';

export type EnhancerKind = 'guards' | 'pipes' | 'interceptors' | 'filters' | 'pre-request hooks';

/** The kind of each global enhancer of a configuration, singleton or request-scoped. */
export function globalEnhancers(config: ApplicationConfig): Map<unknown, EnhancerKind> {
  const enhancers = new Map<unknown, EnhancerKind>();
  for (const kind of ['Guards', 'Pipes', 'Interceptors', 'Filters'] as const) {
    const getters = [`getGlobal${kind}`, `getGlobalRequest${kind}`] as const;
    expectMethods(config, 'ApplicationConfig', getters);
    for (const enhancer of getters.flatMap((getter): unknown[] => config[getter]())) {
      enhancers.set(enhancer, kind.toLowerCase() as EnhancerKind);
    }
  }
  // From Nest 12 on.
  const { getGlobalPreRequestHooks } = config as { getGlobalPreRequestHooks?: () => unknown[] };
  for (const hook of getGlobalPreRequestHooks?.call(config) ?? []) enhancers.set(hook, 'pre-request hooks');
  return enhancers;
}
