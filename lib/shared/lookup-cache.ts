const MAX_ENTRIES = 1_024;

/** A full cache refuses this many entries before it starts over. */
const REFUSALS = 16 * MAX_ENTRIES;

/** A bounded cache. Keys with ids rarely recur, so replacing an entry at each miss would cost more than it saves. */
export class LookupCache<Key, Value> extends Map<Key, Value> {
  private refused = 0;

  /** Stores the value if there is room, and returns it. */
  offer(key: Key, value: Value): Value {
    if (this.size < MAX_ENTRIES) this.set(key, value);
    else {
      this.refused++;
      if (this.refused % REFUSALS === 0) this.clear();
    }
    return value;
  }
}
