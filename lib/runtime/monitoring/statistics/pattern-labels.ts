import { put } from '../../../engine/index.js';
import { LookupCache } from '../../base/lookup-cache.js';
import { holdsId } from '../../base/mask-key.js';
import { compilePattern } from '../../base/wildcards.js';
import { OTHER_PATTERNS } from './statistics-types.js';

const MAX_PATTERNS = 10_000;
const MAX_WILDCARDS_PER_TOKEN = 100;

/** Longer names are not worth their memory. */
const MAX_CACHED_LENGTH = 200;

interface Wildcard {
  readonly pattern: string;
  readonly matches: (name: string) => boolean;
}

/**
 * Keeps ids out of the statistics of sent messages: `user.17.updated` is counted under its handler's `user.*.updated`.
 * Patterns are never forgotten, so that the labels stay the same while a service is down.
 */
export class PatternLabels {
  private readonly patterns = new Set<string>();
  /** By their first token, or by `*` if that is a wildcard. The most specific comes first. */
  private readonly wildcards = new Map<string, Wildcard[]>();
  private readonly labels = new LookupCache<string, string>();

  /** Notes the pattern of a handler of any member. */
  learn(pattern: string, hasWildcards = false): void {
    if (this.patterns.has(pattern) || this.patterns.size >= MAX_PATTERNS) return;
    this.patterns.add(pattern);
    this.labels.clear();
    if (!hasWildcards) return;
    const token = firstTokenOf(pattern).replace(/^>$/, '*');
    const list = this.wildcards.get(token) ?? put(this.wildcards, token, []);
    if (list.length < MAX_WILDCARDS_PER_TOKEN) list.push({ pattern, matches: compilePattern(pattern) });
    list.sort((a, b) => b.pattern.length - a.pattern.length);
  }

  labelOf(name: string): string {
    if (this.patterns.has(name)) return name;
    if (name.length > MAX_CACHED_LENGTH) return this.findWildcard(name) ?? OTHER_PATTERNS;
    return this.labels.get(name) ?? this.labels.offer(name, this.findWildcard(name) ?? labelOfUnhandled(name));
  }

  private findWildcard(name: string): string | undefined {
    const find = (token: string) => this.wildcards.get(token)?.find(({ matches }) => matches(name))?.pattern;
    return find(firstTokenOf(name)) ?? find('*');
  }
}

/** A name of plain words is kept, so that a typo or a missing service can be found. */
function labelOfUnhandled(name: string): string {
  return holdsId(name) ? OTHER_PATTERNS : name;
}

function firstTokenOf(name: string): string {
  return name.split('.', 1)[0]!;
}
