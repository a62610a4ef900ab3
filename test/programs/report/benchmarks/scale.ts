import {
  type Changes,
  type ScaleResult,
  simulatedTable,
  type SocketsResult,
  socketsTable,
} from '../../bench/scale/result.js';
import { markdownTable, numberText, roughMedianText, spreadText } from '../text.js';
import type { Section } from './section.js';

/** The parts may be saved in separate lines. Each run on real sockets has one. */
function merge(results: readonly ScaleResult[]): Pick<ScaleResult, 'sizes'> & { sockets: SocketsResult[] } {
  const all = results.flatMap(({ sizes }) => sizes);
  const sizes = all
    .filter(({ runs }) => runs.length > 0)
    .map(each => ({
      ...each,
      confirmation: all.find(({ size, confirmation }) => size === each.size && confirmation)?.confirmation,
    }));
  return { sizes, sockets: results.flatMap(({ sockets }) => sockets ?? []) };
}

export const scale: Section<ScaleResult> = {
  name: 'scale',
  title: 'Thousands of instances',
  countRuns: results => merge(results).sizes[0]?.runs.length ?? 1,
  body: results => {
    const { sizes, sockets } = merge(results);
    const simulated = `These are the costs for one instance with a cache and ten handlers, in a simulation. Ten instances run, and the other members exist only
as records. Each member has invalidated a key. For \`confirm\`, which is measured once, all members run.`;
    if (sockets.length === 0) return [simulated, markdownTable(...simulatedTable(sizes))];
    const runs = sockets.length === 1 ? 'one run' : `${sockets.length} runs`;
    return [
      simulated,
      markdownTable(...simulatedTable(sizes)),
      `In ${runs} on real sockets, ${numberText(sockets[0]!.size)} instances share four processes, which causes most of the delay.
The crash kept them busy for ${spreadText(sockets.map(({ recoverySeconds }) => Math.ceil(recoverySeconds)))} s.`,
      markdownTable(...socketsTable(sockets)),
    ];
  },
};

/** The README's sentence about the largest simulated cluster. */
export function scaleHeadline(results: readonly ScaleResult[]): string[] {
  const largest = merge(results).sizes.at(-1);
  if (largest === undefined) return [];
  const median = (name: keyof Changes): string => roughMedianText(largest.runs.map(run => run[name]));
  return [
    `In a simulated cluster of ${numberText(largest.size)}, an instance needs ${median('heapMb')} MB of heap, and ${median('joinMs')} ms of CPU when another one joins.`,
  ];
}
