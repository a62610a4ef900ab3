/** Whether a dot-separated token of the pattern is `*`, or its last token is `>`. */
export function hasWildcards(pattern: string): boolean {
  const tokens = pattern.split('.');
  return tokens.includes('*') || tokens.at(-1) === '>';
}

interface Branch {
  /** By the next token. */
  next?: Map<string, Branch>;
  /** The positions of the patterns that end here, and of those that go on with a final `>`. */
  ends?: number[];
  tails?: number[];
}

/** Finds the values whose NATS-style patterns match a name, in a time that does not grow with their number. */
export class PatternIndex<Value> {
  private readonly root: Branch = {};
  private readonly values: Value[] = [];

  static of<Value>(values: Iterable<Value>, patternOf: (value: Value) => string): PatternIndex<Value> {
    const index = new PatternIndex<Value>();
    for (const value of values) index.add(patternOf(value), value);
    return index;
  }

  add(pattern: string, value: Value): void {
    const tokens = pattern.split('.');
    const hasTail = tokens.at(-1) === '>';
    if (hasTail) tokens.pop();
    let branch = this.root;
    for (const token of tokens) {
      branch.next ??= new Map();
      branch = branch.next.getOrInsert(token, {});
    }
    (branch[hasTail ? 'tails' : 'ends'] ??= []).push(this.values.length);
    this.values.push(value);
  }

  /** In the order in which they were added. */
  find(name: string): Value[] {
    if (this.values.length === 0) return [];
    const positions: number[] = [];
    collect(this.root, name, 0, positions);
    if (positions.length > 1) positions.sort((a, b) => a - b);
    return positions.map(position => this.values[position]!);
  }
}

/** Adds the positions of the patterns below a branch that match the name from `start` on. */
function collect(branch: Branch | undefined, name: string, start: number, positions: number[]): void {
  while (branch !== undefined && start <= name.length) {
    if (branch.tails !== undefined && start < name.length) positions.push(...branch.tails);
    const dot = name.indexOf('.', start);
    const token = name.slice(start, dot < 0 ? name.length : dot);
    const literal: Branch | undefined = token === '*' ? undefined : branch.next?.get(token);
    const wildcard: Branch | undefined = token === '' ? undefined : branch.next?.get('*');
    start += token.length + 1;
    if (literal !== undefined) collect(wildcard, name, start, positions);
    branch = literal ?? wildcard;
  }
  if (branch?.ends !== undefined) positions.push(...branch.ends);
}

export function compilePattern(pattern: string): (name: string) => boolean {
  const index = PatternIndex.of([pattern], String);
  return name => index.find(name).length > 0;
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
