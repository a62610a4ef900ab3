import type { BareResult } from '../../bench/bare/bare.js';
import type { TransportsResult } from '../../bench/transports/transports.js';
import { provenance, type SavedRuns } from '../saved-runs.js';
import { distinct, groupBy, markdownTable, medianText, paragraphs } from '../text.js';
import { type EventSample, eventSamples } from './events.js';

/** Rows of the benchmarks that cannot broadcast, and so are no alternative. */
const REFERENCES = ['tcp', 'pipeline', 'sealed'];

const TITLES: Record<string, string> = { dgram: 'gwyh, no offload', redis: 'Redis', nats: 'NATS', mqtt: 'MQTT' };

const FIGURES: Record<string, (sample: EventSample) => number | undefined> = {
  'events/s': sample => sample.receivedPerSecond,
  'p50, ms': sample => sample.latencyMs?.p50,
  'p99, ms': sample => sample.latencyMs?.p99,
};

const LINK = '[Benchmarks](docs/performance/benchmarks.md)';

/** The README's table: the same figures for every setup, whichever transport they favour. */
export function headline(saved: SavedRuns): string {
  const [withNest, bare] = [saved.read<TransportsResult>('transports'), saved.read<BareResult>('bare')];
  const samples = [
    ...eventSamples(withNest.flatMap(run => run.byListeners)).map(sample => ({ ...sample, setup: 'Nest' })),
    ...eventSamples(bare).map(sample => ({ ...sample, setup: 'No Nest' })),
  ].filter(({ transport }) => !REFERENCES.includes(transport));
  if (samples.length === 0) return paragraphs([`See ${LINK}.`]);

  const transports = distinct(samples.map(({ transport }) => transport));
  const titleOf = ({ setup, listeners }: (typeof samples)[number]) => `${setup}, ${listeners} listeners`;
  const rows = groupBy(samples, titleOf).flatMap(group =>
    Object.entries(FIGURES).map(([name, figure], index) => [
      index === 0 ? titleOf(group[0]!) : '',
      name,
      ...transports.map(transport => medianText(group.filter(each => each.transport === transport).map(figure))),
    ]),
  );
  return paragraphs([
    'One process emits small events to every listener. Latency is measured without load. Only gwyh encrypts.',
    markdownTable(['', '', ...transports.map(name => TITLES[name] ?? name)], rows),
    `${provenance([...withNest, ...bare])} Figures are medians; ${LINK} has the ranges and the method.`,
  ]);
}
