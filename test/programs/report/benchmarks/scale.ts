import { type Changes, type ScaleResult, simulatedTable, socketsTable } from '../../bench/scale/result.js';
import { markdownTable, numberText, roughMedianText } from '../text.js';
import type { Section } from './section.js';

/** The parts may be saved in separate lines. */
function merge(results: readonly ScaleResult[]): ScaleResult {
  const all = results.flatMap(({ sizes }) => sizes);
  const sizes = all
    .filter(({ runs }) => runs.length > 0)
    .map(each => ({
      ...each,
      confirmation: all.find(({ size, confirmation }) => size === each.size && confirmation)?.confirmation,
    }));
  return { sizes, sockets: results.findLast(({ sockets }) => sockets)?.sockets };
}

export const scale: Section<ScaleResult> = {
  name: 'scale',
  title: 'Thousands of instances',
  countRuns: results => merge(results).sizes[0]?.runs.length ?? 1,
  body: results => {
    const { sizes, sockets } = merge(results);
    const simulated = `These are the costs for one instance with a cache and ten handlers, in a simulation. Ten instances run, and the other members exist only
as records. Each member has invalidated a key. For \`confirm\`, which is measured once, all members run.`;
    if (sockets === undefined) return [simulated, markdownTable(...simulatedTable(sizes))];
    return [
      simulated,
      markdownTable(...simulatedTable(sizes)),
      `In one run on real sockets, ${numberText(sockets.size)} instances share four processes, which causes most of the delay.
After the crash, they were idle again within ${numberText(Math.ceil(sockets.recoverySeconds))} s.`,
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
