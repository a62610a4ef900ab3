import { holdsId, LookupCache, PatternIndex } from '../../../shared/index.js';
import { OTHER_PATTERNS } from './statistics-types.js';

const MAX_PATTERNS = 10_000;

/** Longer names are not worth their memory. */
const MAX_CACHED_LENGTH = 200;

/**
 * Keeps ids out of the statistics of sent messages: `user.17.updated` is counted under its handler's `user.*.updated`.
 * Patterns are never forgotten, so that the labels stay the same while a service is down.
 */
export class PatternLabels {
  private readonly patterns = new Set<string>();
  private readonly wildcards = new PatternIndex<string>();
  private readonly labels = new LookupCache<string, string>();

  /** Notes the pattern of a handler of any member. */
  learn(pattern: string, hasWildcards = false): void {
    if (this.patterns.has(pattern) || this.patterns.size >= MAX_PATTERNS) return;
    this.patterns.add(pattern);
    this.labels.clear();
    if (hasWildcards) this.wildcards.add(pattern, pattern);
  }

  labelOf(name: string): string {
    if (this.patterns.has(name)) return name;
    if (name.length > MAX_CACHED_LENGTH) return this.findWildcard(name) ?? OTHER_PATTERNS;
    return this.labels.get(name) ?? this.labels.offer(name, this.findWildcard(name) ?? labelOfUnhandled(name));
  }

  /** The most specific: the longest, preferably of those that begin with a word. */
  private findWildcard(name: string): string | undefined {
    const found = this.wildcards.find(name).sort((a, b) => b.length - a.length);
    return found.find(pattern => !/^[*>](\.|$)/.test(pattern)) ?? found[0];
  }
}

/** A name of plain words is kept, so that a typo or a missing service can be found. */
function labelOfUnhandled(name: string): string {
  return holdsId(name) ? OTHER_PATTERNS : name;
}
