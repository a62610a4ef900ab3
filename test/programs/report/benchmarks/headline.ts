import type { BareResult } from '../../bench/bare/bare.js';
import { type Figures, figuresOf, type ServicesResult } from '../../bench/services/result.js';
import { EVENT_BYTES, EVENTS_PER_SECOND, REPLICAS, SERVICES } from '../../bench/services/rows.js';
import { median } from '../../bench/statistics.js';
import type { TransportsResult } from '../../bench/transports/transports.js';
import { mergeRows, provenance, type SavedRun, type SavedRuns } from '../saved-runs.js';
import { markdownTable, medianText, paragraphs } from '../text.js';
import { type EventSample, eventSamples } from './events.js';

const SERVICE_FIGURES: readonly (readonly [row: string, figure: keyof Figures, title: string])[] = [
  ['plain', 'bytes', 'Everyday load: bytes per event'],
  ['plain', 'cpuMs', 'Everyday load: CPU per event, ms'],
  ['plain', 'p50Ms', 'Everyday load: median latency, ms'],
  ['plain', 'p99Ms', 'Everyday load: p99 latency, ms'],
  ['groups', 'cpuMs', 'The same in queue groups: CPU per event, ms'],
  ['busy', 'p99Ms', 'Five times the everyday load, short of CPU: p99 latency, ms'],
  ['50kB', 'cpuMs', 'Objects of 50 kB: CPU per event, ms'],
  ['50kB', 'p50Ms', 'Objects of 50 kB: median latency, ms'],
];

const LINK = '[Benchmarks](docs/performance/benchmarks.md)';

/** The README's table: the same figures, whichever transport they favour. */
export function headline(saved: SavedRuns): string {
  const services = saved.read<ServicesResult>('services');
  const [withNest, bare] = [saved.read<TransportsResult>('transports'), saved.read<BareResult>('bare')];
  const rows = mergeRows(services.flatMap(result => result.rows));
  const [nest, plain] = [eventSamples(withNest.flatMap(run => run.byListeners)), eventSamples(bare)];
  const cells = [
    ...compare(
      'Full speed: events a second',
      from(nest, each => each.receivedPerSecond),
      true,
    ),
    ...compare(
      'Full speed without Nest: events a second',
      from(plain, each => each.receivedPerSecond),
      true,
    ),
    ...compare(
      "Half of each one's full speed: p99 latency, ms",
      from(nest, each => each.halfLoadLatencyMs?.p99),
    ),
    ...SERVICE_FIGURES.flatMap(([name, figure, title]) =>
      compare(title, transport =>
        rows.filter(row => row.name === name).flatMap(row => figuresOf(row, transport, figure)),
      ),
    ),
  ];
  if (cells.length === 0) return paragraphs([`See ${LINK}.`]);
  return paragraphs([
    markdownTable(['', 'gwyh', 'NATS', 'Better'], cells),
    `At full speed, one process emits small events to three listeners. ${sourceOf([...withNest, ...bare])}`,
    `The everyday load has ${SERVICES} services with ${REPLICAS} replicas each, and
each replica emits ${EVENTS_PER_SECOND} events of ${EVENT_BYTES} bytes a second to one other service. NATS's CPU and bytes include those of its broker.
${sourceOf(services)}`,
    `Only gwyh encrypts. Figures are medians; ${LINK} has the ranges and the method.`,
  ]);
}

function sourceOf(runs: readonly SavedRun[]): string {
  return runs.length > 0 ? provenance(runs) : '';
}

type Values = (transport: 'gwyh' | 'nats') => number[];

function from(samples: readonly EventSample[], figure: (sample: EventSample) => number | undefined): Values {
  return name =>
    samples
      .filter(({ transport, listeners }) => transport === name && listeners === 3)
      .flatMap(each => figure(each) ?? []);
}

/** A line of the table, unless a transport was not measured. A difference of under a tenth is noise. */
function compare(title: string, valuesOf: Values, isHigherBetter = false): string[][] {
  const [gwyh, nats] = [valuesOf('gwyh'), valuesOf('nats')];
  if (gwyh.length === 0 || nats.length === 0) return [];
  const lead = (median(gwyh) / median(nats)) ** (isHigherBetter ? 1 : -1);
  return [[title, medianText(gwyh), medianText(nats), lead > 1.1 ? 'gwyh' : lead < 1 / 1.1 ? 'NATS' : 'Neither']];
}
