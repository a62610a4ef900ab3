export type Method = (this: object, ...args: unknown[]) => unknown;
export type Fields = Record<string, unknown>;

/** Calls the original method, by default with the same arguments. */
export type Proceed = (args?: unknown[]) => unknown;
type Replacement = (proceed: Proceed, args: unknown[], self: Fields) => unknown;

const replacements = new WeakSet<Method>();

/** Replaces a method, unless it is missing or that has been done. */
export function intercept(holder: object, name: string, run: Replacement): void {
  const original = (holder as Fields)[name];
  if (!isFunction(original)) return;
  // A Proxy around the holder may return a wrapper of the method.
  if (replacements.has(original) || replacements.has(Object.getOwnPropertyDescriptor(holder, name)?.value)) return;
  // A proxy keeps the function's properties, such as those of a test's mock.
  const replacement = new Proxy(original, {
    apply: (_, self: Fields, args) => run((passed = args) => original.apply(self, passed), args, self),
  });
  replacements.add(replacement);
  Object.defineProperty(holder, name, { value: replacement, configurable: true, writable: true });
}

export function isFunction(value: unknown): value is Method {
  return typeof value === 'function';
}
