import type { ProviderName } from '../../shared/index.js';

/** A cached method, as one provider has it. Each has its own entry under a key. */
export interface MethodIdentity {
  /** Unique in this process. */
  readonly id: number;
  /** What other replicas know it by. */
  readonly name: string;
  /** Why another replica could mean another method by that name. */
  readonly doubt: ProviderName['doubt'];
}

/** A read, or the value that it has loaded. `wrap()` counts as one more method, which has no identity. */
export interface OfMethod {
  readonly method?: MethodIdentity | undefined;
}

/** Separates the loads of a key by their method. No id begins with `@`. */
export function loadIdOf({ id, method }: OfMethod & { readonly id: string }): string {
  return method === undefined ? id : `@${method.id} ${id}`;
}
