import { beginWrite, invalidateNulls, type Names } from '../api/cache-namespace.js';
import { type InvalidateSettings, parseStrings } from '../base/cache-options.js';
import { findMark } from '../base/name-check.js';
import type { Method } from './intercept.js';
import type { Call } from './method-decoration.js';

type Source = readonly string[] | Method | undefined;

/** The parsed options of `@GwyhInvalidates()`. */
export interface WriteOptions extends InvalidateSettings {
  readonly keys?: Source;
  readonly tags?: Source;
  readonly keysOf?: Method | undefined;
  readonly tagsOf?: Method | undefined;
}

/** Returns a function that runs one call of a write method, and invalidates however that ends. */
export function invalidatingAfter(options: WriteOptions): (call: Call) => Promise<unknown> {
  const { keys, tags, keysOf, tagsOf, ...settings } = options;
  const resultSources = [
    { kind: 'keys', source: keysOf, needsResult: takesParameter(keysOf) },
    { kind: 'tags', source: tagsOf, needsResult: takesParameter(tagsOf) },
  ] as const;
  const resultNamesMore = (keysOf ?? tagsOf) !== undefined;

  return async call => {
    // These come first, so that nothing is written that could not be invalidated.
    const names = { keys: namesOf(keys, 'keys()', call), tags: namesOf(tags, 'tags()', call) };
    const currentNames = (): Record<keyof Names, string[]> => ({
      keys: names.keys.concat(namesAfterChange(keys, call)),
      tags: names.tags.concat(namesAfterChange(tags, call)),
    });
    const write = beginWrite(call.cache, { names, currentNames, resultNamesMore });
    const errors: unknown[] = [];
    const result = await write.run(call.proceed).catch((error: unknown) => void errors.push(error));
    const hasThrown = errors.length > 0;

    const named = currentNames();
    let lacksNames = false;
    for (const { kind, source, needsResult } of resultSources) {
      if (needsResult && (result === undefined || result === null)) {
        lacksNames ||= hasThrown;
        continue;
      }
      try {
        named[kind] = named[kind].concat(namesOf(source, `${kind}Of()`, { ...call, args: [result, ...call.args] }));
      } catch (error) {
        errors.push(error);
        lacksNames = true;
      }
    }

    write.end();
    const sent = Promise.all([
      ...[...new Set(named.keys)].map(key => call.cache.invalidate(key, settings)),
      ...[...new Set(named.tags)].map(tag => call.cache.invalidateTag(tag, settings)),
      // Such a method usually creates a row. Clearing the namespace would let invalid requests empty the cache.
      lacksNames ? invalidateNulls(call.cache, settings) : undefined,
    ]);
    if (errors.length === 0) {
      await sent;
      return result;
    }
    // The caller needs the method's error. The cache logs an invalidation that it could not send.
    await sent.catch(() => undefined);
    throw errors[0];
  };
}

function namesOf(source: Source, option: string, call: Call): readonly string[] {
  if (typeof source !== 'function') return source ?? [];
  // A copy, since the array may be an argument that the method changes.
  return [...parseStrings(source.apply(call.instance, call.args), option)];
}

/** The method may have renamed its argument or given it an id. It may also have removed the id, as TypeORM's `remove()` does. */
function namesAfterChange(source: Source, call: Call): readonly string[] {
  if (typeof source !== 'function') return [];
  try {
    return namesOf(source, 'keys()', call).filter(name => findMark(name) === undefined);
  } catch {
    return [];
  }
}

/** `length` alone would also be 0 for `(...args)` and `(result = {})`. */
function takesParameter(source: Method | undefined): boolean {
  return source !== undefined && (source.length > 0 || !/^[^(]*\(\s*\)/.test(String(source)));
}
