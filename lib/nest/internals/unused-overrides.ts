interface Transport {
  /** `ClientProxy` or `Server`. */
  readonly nestClass: Function;
  /** Our direct subclass of it. */
  readonly ownClass: Function;
  /** The methods that Nest or the application calls, apart from setters such as `setTransportId()`. */
  readonly entryPoints: readonly string[];
  /** Methods that `ownClass` calls only with other settings. */
  readonly bypassed?: readonly string[];
}

const OWN_MEMBER = /\bthis\.([\w$]+)/g;
const OWN_OR_INHERITED_MEMBER = /\b(this|super)\.([\w$]+)/g;

/** Also finds `self.method` and `this['method']`. It is better to miss an override than to report one that runs. */
const ANY_MEMBER = /(?:(?<!\bsuper)\.|\[['"`])([\w$]+)/g;

/**
 * Lists the methods of Nest's class that a subclass overrides, and that nothing calls. Nest's methods change between
 * releases, so this follows the calls in the source text of the installed classes.
 */
export function findUnusedOverrides(prototype: object, transport: Transport): string[] {
  const { nestClass, ownClass, entryPoints } = transport;
  const subclasses = prototypesBelow(ownClass, prototype);
  if (subclasses.length === 0) return [];
  // A program that was compiled to bytecode has no source text.
  if (![nestClass, ownClass].every(each => sourceOf(each).startsWith('class'))) return [];
  // Only the calls show the abstract methods.
  const nestMethods = new Set([...methodsOf(nestClass.prototype), ...namesIn(nestClass, OWN_MEMBER)]);
  const calledBySubclasses = subclasses.flatMap(each => namesIn(each.constructor, ANY_MEMBER));
  const called = new Set([...entryPoints, ...calledBySubclasses, ...calledMethods(transport)]);
  const overrides = new Set(subclasses.flatMap(methodsOf));
  return [...overrides].filter(name => nestMethods.has(name) && !called.has(name) && !/^set[A-Z]/.test(name));
}

/** What our class calls, directly or through the methods that it inherits. */
function calledMethods({ nestClass, ownClass, bypassed = [] }: Transport): Set<string> {
  const called = new Set<string>();
  const inherited = methodsOf(nestClass.prototype);
  const replaced = methodsOf(ownClass.prototype);
  const follow = (caller: Function): void => {
    for (const [, receiver, name = ''] of sourceOf(caller).matchAll(OWN_OR_INHERITED_MEMBER)) {
      if (bypassed.includes(name)) continue;
      const isNew = !called.has(name);
      if (receiver === 'this') called.add(name);
      const runsNestMethod = receiver === 'super' ? caller === ownClass : isNew && !replaced.includes(name);
      if (runsNestMethod && inherited.includes(name)) follow(nestClass.prototype[name]);
    }
  };
  follow(ownClass);
  return called;
}

function prototypesBelow(ownClass: Function, prototype: object): object[] {
  if (!(prototype instanceof ownClass)) return [];
  return [prototype, ...prototypesBelow(ownClass, Object.getPrototypeOf(prototype))];
}

function methodsOf(prototype: object): string[] {
  return Object.entries(Object.getOwnPropertyDescriptors(prototype))
    .filter(([name, { value }]) => name !== 'constructor' && typeof value === 'function')
    .map(([name]) => name);
}

function namesIn(code: Function, pattern: RegExp): string[] {
  return [...sourceOf(code).matchAll(pattern)].map(([, name]) => name!);
}

function sourceOf(code: Function): string {
  return typeof code === 'function' ? Function.prototype.toString.call(code) : '';
}
