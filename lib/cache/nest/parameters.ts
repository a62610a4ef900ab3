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

/** How many `undefined` of a key each parameter of its function can account for, if the argument is omitted. */
export function omissionLimitsOf(keyOf: Function): number[] {
  const parameters = parametersOf(keyOf);
  // A bound function has no source.
  const all = Array.from({ length: Math.max(keyOf.length, parameters.length) }, (_, at) => parameters[at] ?? '');
  return all.map(parameter => (/=|\.\.\./.test(parameter) ? 0 : limitOf(String(keyOf), parameter.trim())));
}

/**
 * No call can tell `user ? user.id : session.id` from `user?.id` if `session` is a variable outside the function. So a
 * parameter that the code tests accounts only for each `user?.id` without a fallback, and for each `: undefined`.
 */
function limitOf(source: string, parameter: string): number {
  const name = String.raw`(?<![\w$.])${RegExp.escape(parameter)}\s*`;
  const test = String.raw`${name}(?:(?:\?\?|\|\|)(?!\s*\{\s*\})|\?(?![.?])|[!=]=)|if\s*\(!?${name}\)`;
  const omission = String.raw`${name}\?\.(?![^}+,;]*(?:\?\?|\|\||\?\s))|[?:]\s*(?:undefined|void 0)`;
  return RegExp(test).test(source) ? (source.match(RegExp(omission, 'g'))?.length ?? 0) : Infinity;
}
