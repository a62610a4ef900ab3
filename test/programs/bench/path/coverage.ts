import { readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { fileURLToPath } from 'node:url';
import { parseAst } from 'rolldown/parseAst';

/** Where the code chooses a way. An operator such as `&&` or `??` does not count. */
const DECISIONS = new Set([
  'IfStatement',
  'ConditionalExpression',
  'SwitchStatement',
  'ForStatement',
  'ForOfStatement',
  'WhileStatement',
]);

export interface FileCoverage {
  /** Relative to the folder. */
  readonly file: string;
  /** The decisions that were reached, each counted once. */
  readonly decisions: number;
  /** How often each function was called. */
  readonly calls: Record<string, number>;
}

const offsetsByUrl = new Map<string, number[]>();

/** What ran in the files of a folder, by V8's block coverage. */
export function summarize(scripts: readonly Profiler.ScriptCoverage[], folder: URL): FileCoverage[] {
  return scripts.flatMap(({ url, functions }) => {
    const called = functions.filter(({ ranges }) => ranges[0]!.count > 0);
    if (!url.startsWith(folder.href) || called.length === 0) return [];
    const ranges = functions.flatMap(each => each.ranges);
    const offsets = offsetsByUrl.getOrInsertComputed(url, findDecisions);
    return {
      file: url.slice(folder.href.length),
      decisions: offsets.filter(offset => wasReached(offset, ranges)).length,
      calls: Object.fromEntries(called.map(each => [each.functionName, each.ranges[0]!.count])),
    };
  });
}

function findDecisions(url: string): number[] {
  const offsets: number[] = [];
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return;
    const { type, start } = node as { type: string; start: number };
    if (DECISIONS.has(type)) offsets.push(start);
    for (const child of Object.values(node)) visit(child);
  };
  visit(parseAst(readFileSync(fileURLToPath(url), 'utf8')));
  return offsets;
}

/** Ranges nest, and the innermost one has the count. */
function wasReached(offset: number, ranges: readonly Profiler.CoverageRange[]): boolean {
  const around = ranges.filter(({ startOffset, endOffset }) => startOffset <= offset && offset < endOffset);
  const [innermost] = around.sort((a, b) => a.endOffset - a.startOffset - (b.endOffset - b.startOffset));
  return innermost !== undefined && innermost.count > 0;
}
