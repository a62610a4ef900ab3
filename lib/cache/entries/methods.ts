/** A cached method, as the instances of one class have it. Each has its own entry under a key. */
export interface MethodIdentity {
  /** Unique in this process. */
  readonly id: number;
  /** What other replicas know it by. */
  readonly name: string;
}

/** A read, or the value that it has loaded. Those of `wrap()` have no method. */
export interface OfMethod {
  readonly method?: MethodIdentity | undefined;
}

/** Separates the loads of a key by their method. No id begins with `@`. */
export function loadIdOf({ id, method }: OfMethod & { readonly id: string }): string {
  return method === undefined ? id : `@${method.id} ${id}`;
}

/** Finds the methods of one application that other replicas could not tell apart, such as those of a mixin. */
export class MethodNames {
  private readonly byName = new Map<string, MethodIdentity | 'several'>();

  add(method: MethodIdentity): void {
    const known = this.byName.get(method.name) ?? method;
    this.byName.set(method.name, known === method ? method : 'several');
  }

  /** Also adds the method, whose object may be no provider. */
  isUnique(method: MethodIdentity): boolean {
    this.add(method);
    return this.byName.get(method.name) === method;
  }
}
