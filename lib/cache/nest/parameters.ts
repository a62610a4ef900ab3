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

/** The positions of the parameters that are `undefined` if their argument is. */
export function positionsWithoutDefault(method: Function): number[] {
  const parameters = parametersOf(method);
  // A bound function has no source.
  const positions = Array.from({ length: Math.max(method.length, parameters.length) }, (_, position) => position);
  return positions.filter(position => !/=|\.\.\./.test(parameters[position] ?? ''));
}
