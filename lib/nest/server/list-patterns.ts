const MAX_LISTED_PATTERNS = 20;

/** The patterns as they appear in a log line. */
export function listPatterns(patterns: readonly string[]): string {
  const more = patterns.length - MAX_LISTED_PATTERNS;
  return patterns.slice(0, MAX_LISTED_PATTERNS).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
