/** Wraps each call of a loader. It must call `load` once, before it returns. */
export type LoadInterceptor = (key: string, load: () => Promise<unknown>) => Promise<unknown>;

/** By node. Tracing sets it. */
export const loadInterceptors = new WeakMap<object, LoadInterceptor>();
