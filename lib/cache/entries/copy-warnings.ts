import { type Log, LogThrottle } from '../../shared/index.js';
import { describeDifference, findDifference, isObject } from '../base/difference.js';
import { quoteKey } from '../base/invalidation.js';
import { MAX_PREFIXES, prefixOf } from '../base/key-prefix.js';
import { childrenOf, classNameOf } from '../values/classes.js';

/** How much of a value is examined, so that a large one costs little more than a small one. */
const MAX_PARTS = 64;
const MAX_ELEMENTS = 4;

const MAX_WARNINGS = 10;

/** A comparison reads the whole value, so only the first loads of a prefix get one. */
const COMPARISONS_PER_PREFIX = 3;

const REMEDY = 'Remove that option. By default, each reader gets a copy that keeps its classes.';

/** Warns once for each class whose instances `copy` turns into plain objects, and each prefix whose values it changes. */
export class CopyWarnings {
  private readonly throttle = new LogThrottle(performance, Infinity, MAX_WARNINGS);
  private readonly comparisons = new Map<string, number>();

  constructor(private readonly logger: Log) {}

  check(key: string, original: unknown, copy: unknown): void {
    if (Object.is(original, copy)) return;
    const lostClass = findLostClass(original, copy);
    if (lostClass === undefined) return this.compare(key, original, copy);
    this.warn(
      `class ${lostClass}`,
      `has turned an instance of ${JSON.stringify(lostClass)} into a plain object, in the value of the cache key ` +
        `${quoteKey(key)}. Its methods are gone, and @Exclude() no longer hides its fields.`,
    );
  }

  private compare(key: string, original: unknown, copy: unknown): void {
    const prefix = prefixOf(key);
    const count = this.comparisons.get(prefix) ?? 0;
    if (count >= COMPARISONS_PER_PREFIX || this.comparisons.size >= MAX_PREFIXES) return;
    this.comparisons.set(prefix, count + 1);
    const change = describeChange(original, copy);
    if (change === undefined) return;
    this.warn(`prefix ${prefix}`, `has changed the value of the cache key ${quoteKey(key)}. ${change}`);
  }

  private warn(topic: string, problem: string): void {
    if (!this.throttle.admit(topic)) return;
    this.logger.warn('GWYH_CACHE_COPY_CHANGES_VALUE', `The option "copy" ${problem} ${REMEDY}`);
  }
}

function describeChange(original: unknown, copy: unknown): string | undefined {
  try {
    const difference = findDifference(original, copy);
    return difference && describeDifference(difference);
  } catch {
    return isSerializable(original) && !isSerializable(copy) ? 'A getter or toJSON() of the copy throws.' : undefined;
  }
}

function isSerializable(value: unknown): boolean {
  try {
    JSON.stringify(value);
    return true;
  } catch {
    return false;
  }
}

function findLostClass(value: unknown, copyOfValue: unknown): string | undefined {
  const pairs = [[value, copyOfValue]];
  // The loop also visits what it appends.
  for (const [original, copy] of pairs) {
    if (!isObject(original) || !isObject(copy) || original === copy) continue;
    const name = classNameOf(original);
    if (name !== undefined && classNameOf(copy) === undefined) return name;
    const copiedParts = childrenOf(copy, MAX_ELEMENTS, MAX_PARTS);
    for (const [place, part] of childrenOf(original, MAX_ELEMENTS, MAX_PARTS)) {
      if (isObject(part) && pairs.length < MAX_PARTS) pairs.push([part, copiedParts.get(place)]);
    }
  }
  return undefined;
}
