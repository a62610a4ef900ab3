import type { GwyhLogger } from '../../runtime/index.js';
import { quoteKey } from '../base/invalidation.js';

/** How much of a value is examined, so that a large one costs little more than a small one. */
const MAX_OBJECTS = 64;
const MAX_PROPERTIES = 64;
const MAX_ELEMENTS = 4;

const MAX_WARNINGS = 10;

/** Warns once for each class whose instances `copy` turns into plain objects. */
export class LostClassWarning {
  private readonly names = new Set<string>();

  constructor(private readonly logger: Pick<GwyhLogger, 'warn'>) {}

  check(key: string, original: unknown, copy: unknown): void {
    if (this.names.size >= MAX_WARNINGS) return;
    const name = findLostClass(original, copy);
    if (name === undefined || this.names.has(name)) return;
    this.names.add(name);
    this.logger.warn(
      `The option "copy" has turned an instance of ${JSON.stringify(name)} into a plain object, in the value of the ` +
        `cache key ${quoteKey(key)}. Its methods are gone, and @Exclude() no longer hides its fields. Use a function ` +
        "that keeps classes, such as lodash's cloneDeep, or let the loader return plain data.",
    );
  }
}

function findLostClass(value: unknown, copyOfValue: unknown): string | undefined {
  const pairs = [[value, copyOfValue]];
  // The loop also visits what it appends.
  for (const [original, copy] of pairs) {
    if (!isObject(original) || !isObject(copy) || original === copy) continue;
    const name = classNameOf(original);
    if (name !== undefined && classNameOf(copy) === undefined) return name;
    const copiedParts = firstPartsOf(copy);
    for (const [place, part] of firstPartsOf(original)) {
      if (isObject(part) && pairs.length < MAX_OBJECTS) pairs.push([part, copiedParts.get(place)]);
    }
  }
  return undefined;
}

/** Returns undefined for a plain object. */
function classNameOf(object: object): string | undefined {
  const name: unknown = Object.getPrototypeOf(object)?.constructor?.name;
  return typeof name === 'string' && name !== 'Object' ? name : undefined;
}

/** Returns properties by name, and elements by position. Runs no getter of a property. */
function firstPartsOf(object: object): Map<string | number, unknown> {
  const parts = new Map<string | number, unknown>();
  if (Array.isArray(object) || object instanceof Map || object instanceof Set) {
    for (const element of object.values()) {
      parts.set(parts.size, element);
      if (parts.size === MAX_ELEMENTS) break;
    }
  } else if (!ArrayBuffer.isView(object)) {
    for (const name of Object.keys(object).slice(0, MAX_PROPERTIES)) {
      parts.set(name, Object.getOwnPropertyDescriptor(object, name)?.value);
    }
  }
  return parts;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
