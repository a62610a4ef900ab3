const COMMENT_OR_STRING = /\/\*[^]*?\*\/|\/\/.*|(['"`])(?:\\.|(?!\1)[^\\])*\1/g;

/** The source of each parameter, without what stands in brackets. `length` stops at the first one with a default. */
export function parametersOf(method: Function): string[] {
  const source = Function.prototype.toString.call(method).replace(COMMENT_OR_STRING, '');
  const single = /^(?:async\s+)?([\w$]+)\s*=>/.exec(source)?.[1];
  if (single !== undefined) return [single];
  let list = '';
  let depth = 0;
  for (const character of source.slice(source.indexOf('(') + 1)) {
    if (')]}'.includes(character)) depth--;
    if (depth < 0) break;
    if (depth === 0) list += character;
    if ('([{'.includes(character)) depth++;
  }
  return list.split(',').filter(parameter => parameter.trim() !== '');
}

/** The positions of the parameters that have no default, neither in their list nor in the function's body. */
export function positionsWithoutDefault(method: Function): number[] {
  const parameters = parametersOf(method);
  // A bound function has no source.
  const all = Array.from({ length: Math.max(method.length, parameters.length) }, (_, at) => parameters[at] ?? '');
  return [...all.keys()].filter(at => !/=|\.\.\./.test(all[at]!) && !hasFallback(String(method), all[at]!.trim()));
}

/**
 * Whether the code takes another value if the parameter is missing, as in `user ? user.id : request.user.id`. No call
 * can tell that from `user?.id`. It does not count if the code also has `user?.`, `?? {}` or `: undefined`.
 */
function hasFallback(source: string, parameter: string): boolean {
  const name = String.raw`(?<![\w$.])${RegExp.escape(parameter)}\s*`;
  const test = String.raw`${name}(?:(?:\?\?|\|\|)(?!\s*\{\s*\})|\?(?![.?])|[!=]=)|if\s*\(!?${name}\)`;
  return RegExp(test).test(source) && !RegExp(String.raw`${name}\?\.|[?:]\s*(?:undefined|void 0)`).test(source);
}
