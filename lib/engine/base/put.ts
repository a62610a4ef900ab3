/**
 * Sets an entry and returns its value. If the map then exceeds `maxSize`, its oldest entry is removed.
 *
 * Paths that run for each event write `get() ?? put()`, because `getOrInsertComputed()` allocates a closure on each call.
 */
export function put<Key, Value>(map: Map<Key, Value>, key: Key, value: NoInfer<Value>, maxSize = Infinity): Value {
  if (map.set(key, value).size > maxSize) map.delete(map.keys().next().value!);
  return value;
}
