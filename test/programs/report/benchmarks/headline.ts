import type { BareResult } from '../../bench/bare/bare.js';
import { type Figures, figuresOf, type RowResult, type ServicesResult } from '../../bench/services/result.js';
import { SERVICES_LOAD } from '../../bench/services/services-table.js';
import type { TransportsResult } from '../../bench/transports/transports.js';
import { mergeRows, provenance, type SavedRuns } from '../saved-runs.js';
import { distinct, groupBy, markdownTable, medianText, paragraphs, sumText } from '../text.js';
import { type EventSample, eventSamples } from './events.js';

/** Rows of the benchmarks that cannot broadcast, and so are no alternative. */
const REFERENCES = ['tcp', 'pipeline', 'sealed'];

const TITLES: Record<string, string> = { dgram: 'gwyh, no offload', redis: 'Redis', nats: 'NATS', mqtt: 'MQTT' };

const FIGURES: Record<string, (sample: EventSample) => number | undefined> = {
  'events/s': sample => sample.receivedPerSecond,
  'events/s, cold start': sample => sample.coldPerSecond,
  'p50, ms': sample => sample.latencyMs?.p50,
  'p99, ms': sample => sample.latencyMs?.p99,
  'p99 at half load, ms': sample => sample.halfLoadLatencyMs?.p99,
};

const SERVICE_FIGURES: Record<string, keyof Figures> = {
  'CPU per event, ms': 'cpuMs',
  'Bytes per event': 'bytes',
  'p50, ms': 'p50Ms',
  'p99, ms': 'p99Ms',
};

const LINK = '[Benchmarks](docs/performance/benchmarks.md)';

/** The README's tables: the same figures for every setup, whichever transport they favour. */
export function headline(saved: SavedRuns): string {
  const services = saved.read<ServicesResult>('services');
  const [withNest, bare] = [saved.read<TransportsResult>('transports'), saved.read<BareResult>('bare')];
  const parts = [...servicesParts(services), ...broadcastParts(withNest, bare)];
  if (parts.length === 0) return paragraphs([`See ${LINK}.`]);
  const source = provenance([...services, ...withNest, ...bare]);
  return paragraphs([
    ...parts,
    `${source} Only gwyh encrypts. Figures are medians; ${LINK} has the ranges and the method.`,
  ]);
}

function servicesParts(results: readonly ServicesResult[]): string[] {
  const rows = mergeRows(results.flatMap(result => result.rows));
  const has = (figure: keyof Figures) => rows.filter(row => figuresOf(row, 'gwyh', figure).length > 0);
  const cells = has('cpuMs').map(row => [
    row.title,
    ...Object.values(SERVICE_FIGURES).map(figure => pairText(row, figure)),
    pairText(row, 'lost', sumText),
  ]);
  if (cells.length === 0) return [];
  return [
    `${SERVICES_LOAD}\nEach cell gives **gwyh / NATS**. CPU and bytes are those of the whole cluster, including the broker.`,
    markdownTable(['', ...Object.keys(SERVICE_FIGURES), 'Lost, all runs'], cells),
    ...has('idleCpuMs').map(row => `An idle process uses ${pairText(row, 'idleCpuMs')} ms of CPU a second.`),
  ];
}

function pairText(row: RowResult, figure: keyof Figures, text = medianText): string {
  return `${text(figuresOf(row, 'gwyh', figure))} / ${text(figuresOf(row, 'nats', figure))}`;
}

function broadcastParts(withNest: readonly TransportsResult[], bare: readonly BareResult[]): string[] {
  const samples = [
    ...eventSamples(withNest.flatMap(run => run.byListeners)).map(sample => ({ ...sample, setup: 'Nest' })),
    ...eventSamples(bare).map(sample => ({ ...sample, setup: 'No Nest' })),
  ].filter(({ transport }) => !REFERENCES.includes(transport));
  if (samples.length === 0) return [];

  const transports = distinct(samples.map(({ transport }) => transport));
  const titleOf = ({ setup, listeners }: (typeof samples)[number]) => `${setup}, ${listeners} listeners`;
  const rows = groupBy(samples, titleOf).flatMap(group =>
    Object.entries(FIGURES).map(([name, figure], index) => [
      index === 0 ? titleOf(group[0]!) : '',
      name,
      ...transports.map(transport => medianText(group.filter(each => each.transport === transport).map(figure))),
    ]),
  );
  return [
    `In the next table, one process emits small events to every listener. The cold start is the first second of new processes.
Latency is measured without load, and at half of each transport's own full rate.`,
    markdownTable(['', '', ...transports.map(name => TITLES[name] ?? name)], rows),
  ];
}
