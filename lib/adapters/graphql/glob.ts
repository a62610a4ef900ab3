const TOKEN = /\\.|\[(?:\\.|[^\]\\])*\]?|./gsu;
const NOT_PLAIN = /\\.|\[(?:\\.|[^\]\\])*\]?|[*?]/su;
const RANGE = /\\(.)|(.)-(.)|(.)/gsu;

/** Returns a test for names. As in Redis, a pattern has `*`, `?`, `[a-z]`, `[^a]`, and `\` to escape them. */
export function compileGlob(pattern: string): (name: string) => boolean {
  const tokens = (pattern.match(TOKEN) ?? []).map(compileToken);
  const plainParts = pattern.split(NOT_PLAIN).filter(Boolean);
  // Not a regular expression: with several stars, its backtracking could block the process.
  return name => {
    // Each event is tested against every pattern, and this rules nearly all of them out.
    if (!plainParts.every(part => name.includes(part))) return false;
    const characters = [...name];
    let next = 0;
    let afterStar = -1;
    let starEnd = 0;
    for (let i = 0; i < characters.length;) {
      const token = tokens[next];
      if (token === '*') {
        next++;
        afterStar = next;
        starEnd = i;
      } else if (token?.(characters[i]!)) {
        next++;
        i++;
      } else if (afterStar < 0) {
        return false;
      } else {
        starEnd++;
        next = afterStar;
        i = starEnd;
      }
    }
    return tokens.slice(next).every(token => token === '*');
  };
}

function compileToken(token: string): '*' | ((character: string) => boolean) {
  if (token === '*') return token;
  if (token === '?') return () => true;
  if (token[0] !== '[') return character => character === token || `\\${character}` === token;
  const ranges = Array.from(token.replace(/^\[\^?|\]$/g, '').matchAll(RANGE), ([, escaped, from, to, single]) =>
    [from ?? escaped ?? single!, to ?? escaped ?? single!].sort(),
  );
  return character => ranges.some(([from, to]) => from! <= character && character <= to!) !== (token[1] === '^');
}
