import type { PatternsResult } from '../../bench/transports/variants.js';
import { markdownTable, spreadText } from '../text.js';
import type { Section } from './section.js';

export const patterns: Section<PatternsResult> = {
  name: 'patterns',
  title: 'Several patterns',
  countRuns: results => results.flatMap(({ ids }) => ids.throughput).length,
  body(results) {
    const shareOf = (name: keyof PatternsResult) => spreadText(results.flatMap(result => result[name].throughput));
    return [
      `One Nest application emits at full speed to three listeners, as in the [benchmark of events](../performance/benchmarks.md#events),
but changes the pattern with every event. The listeners have a wildcard handler. A second set of processes uses a single pattern, and the two take turns.`,
      markdownTable(
        ['Patterns', 'Events/s, as a share of the rate with one pattern'],
        [
          ['Eight in turn', shareOf('eight')],
          ['A new one for each event, as with ids in patterns', shareOf('ids')],
        ],
      ),
    ];
  },
};
