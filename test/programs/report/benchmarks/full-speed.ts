import { BARE_LISTENERS, type BareResult } from '../../bench/bare/bare.js';
import { EVENT_BYTES } from '../../bench/bare/event-bytes.js';
import { BURST_EVENTS, FLAT_OUT_SECONDS, IDLE_SECONDS, type TransportFigures } from '../../bench/transports/rounds.js';
import { MAIN_LISTENERS, type TransportsResult } from '../../bench/transports/transports.js';
import { markdownTable, spreadText, sumText } from '../text.js';
import type { Section } from './section.js';

type Contenders = Partial<Record<'gwyh' | 'nats', TransportFigures>>;

const MEASURES: Record<string, (figures: TransportFigures) => number | undefined> = {
  'Events a second': ({ receivedPerSecond }) => receivedPerSecond,
  'CPU per event, µs': ({ cpuSecondsPerMillion }) => cpuSecondsPerMillion,
  'Median latency, ms': ({ latencyMs }) => latencyMs.p50,
  'Burst, ms': ({ burstMs }) => burstMs,
};

export const fullSpeed: Section<TransportsResult> = {
  name: 'transports',
  options: `--listeners ${MAIN_LISTENERS}`,
  title: 'Events at full speed',
  body: runs => [
    `One Nest application calls \`emit()\` as fast as it can, and ${MAIN_LISTENERS} others handle each event with \`@EventPattern()\`. An event is an object of four fields.
Each process has its own network namespace, and NATS is not encrypted. The transports take turns of about ${FLAT_OUT_SECONDS} s.`,
    `The rate is that of the slowest listener, and CPU is that of all processes, including the broker. Latency is measured apart, at a low rate.
The burst is the time until every listener has ${BURST_EVENTS.toLocaleString('en')} events, after ${IDLE_SECONDS} s without any.`,
    tableOf(runs, 'gwyh', "Nest's NATS transport"),
  ],
};

export const fullSpeedWithoutNest: Section<BareResult> = {
  name: 'bare',
  options: '--only gwyh,nats',
  title: 'Broadcasts at full speed',
  body: runs => [
    `The same method without Nest: a \`GwyhNode\` or a connection of nats.js sends messages of ${EVENT_BYTES} bytes to ${BARE_LISTENERS} listeners.`,
    tableOf(runs, '`broadcast()`', 'nats.js'),
  ],
};

/** Each ratio is taken within one run. */
function tableOf(results: readonly { transports: Contenders }[], ownTitle: string, natsTitle: string): string {
  const runs = results.map(({ transports }) => transports);
  const measures = Object.values(MEASURES);
  const rowOf = (title: string, contender: keyof Contenders): string[] => {
    const figures = runs.flatMap(run => run[contender] ?? []);
    const cells = measures.map(measure => spreadText(figures.map(measure)));
    return [title, ...cells, sumText(figures.map(({ lost }) => lost))];
  };
  const ratios = measures.map(measure =>
    spreadText(runs.map(({ gwyh, nats }) => gwyh && nats && Number(measure(gwyh)) / Number(measure(nats)))),
  );
  return markdownTable(
    ['', ...Object.keys(MEASURES), 'Lost'],
    [rowOf(ownTitle, 'gwyh'), rowOf(natsTitle, 'nats'), ['Ratio', ...ratios, '']],
  );
}
