/** Whether a dot-separated token of the pattern is `*`, or its last token is `>`. */
export function hasWildcards(pattern: string): boolean {
  const tokens = pattern.split('.');
  return tokens.includes('*') || tokens.at(-1) === '>';
}

/** Returns a test for names. As in NATS, `*` matches one token and a final `>` matches one or more. */
export function compilePattern(pattern: string): (name: string) => boolean {
  const tokens = pattern.split('.');
  const hasTail = tokens.at(-1) === '>';
  if (hasTail) tokens.pop();
  return name => {
    let start = 0;
    for (const token of tokens) {
      if (start > name.length) return false;
      const dot = name.indexOf('.', start);
      const end = dot < 0 ? name.length : dot;
      const isMatch = token === '*' ? end > start : end - start === token.length && name.startsWith(token, start);
      if (!isMatch) return false;
      start = end + 1;
    }
    return hasTail ? start < name.length : start > name.length;
  };
}

/** Whether some name may match both patterns. Errs towards true. */
export function mayOverlap(first: string, second: string): boolean {
  const others = second.split('.');
  return first.split('.').every((token, i) => token === others[i] || mayBeAnything(token) || mayBeAnything(others[i]));
}

/** A missing token may follow a `>`. */
function mayBeAnything(token: string | undefined): boolean {
  return token === undefined || token === '*' || token === '>';
}

/**
 * Whether a name matches a pattern. Both consist of tokens separated by dots. As in NATS, `*` matches one token, and a
 * final `>` one or more.
 *
 * @publicApi
 */
export function matchesPattern(pattern: string, name: string): boolean {
  return compilePattern(pattern)(name);
}
