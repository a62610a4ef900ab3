/**
 * Keys of entries in a byte or two each. A key is a prefix and a number. Each step holds the index of its prefix, and
 * the difference from the previous number with that prefix.
 */
export type PackedKeys = [prefixes: string[], steps: number[]];

export function packKeys(keys: readonly string[]): PackedKeys {
  const series = new Map<string, { index: number; last: number }>();
  const differences = keys.map(key => {
    const dot = key.indexOf('.');
    const length = key[dot + 1] === 'L' ? dot + 2 : dot + 1;
    const prefix = key.slice(0, length);
    const current = series.getOrInsert(prefix, { index: series.size, last: 0 });
    const difference = Number(key.slice(length)) - current.last;
    current.last += difference;
    return { index: current.index, difference };
  });
  return [[...series.keys()], differences.map(({ index, difference }) => difference * series.size + index)];
}

export function unpackKeys([prefixes, steps]: PackedKeys): string[] {
  const numbers = prefixes.map(() => 0);
  return steps.map(step => {
    const difference = Math.floor(step / prefixes.length);
    const index = step - difference * prefixes.length;
    numbers[index]! += difference;
    return `${prefixes[index]}${numbers[index]}`;
  });
}
