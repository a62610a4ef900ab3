import type { Terms } from '../../../../support/report/terms.js';
import { countText, markdownTable, numberText } from '../../../../support/report/texts.js';
import { pathText } from '../../hosts.js';
import { BURST_EVENTS, IDLE_SECONDS, JIT_SECONDS, WARM_UP_SECONDS } from '../../transports/rounds.js';
import { BROKERS, mostListeners, type TransportName } from '../../transports/transport.js';
import type { Latency } from '../../transports/cluster.js';
import {
  type ListenersFigures,
  type TransportFigures,
  transports,
  type TransportsResult,
} from '../../transports/transports.js';
import type { BenchTarget, Section } from '../section.js';
import { transportsPlot } from './transports-plot.js';

/** Listeners that most targets and the README are about. */
const MAIN_LISTENERS = 3;
const MANY_LISTENERS = 8;

export const transportsSection: Section<TransportsResult> = {
  name: 'transports',
  title: 'Transports',
  bench: transports,
  targets: [
    ours(MAIN_LISTENERS, 'lost', 'at most', 0, '', ({ lost }) => lost),
    {
      item: 'Transports',
      conditions: `${MAIN_LISTENERS} listeners`,
      figure: 'throughput / NATS',
      bound: 'at least',
      limit: 4.5,
      unit: 'x',
      measure: result => toNats(at(result, MAIN_LISTENERS)),
    },
    byBest(MAIN_LISTENERS, 'throughput / best broker', 'at least', 4, ratio => ratio.throughput),
    byBest(MAIN_LISTENERS, 'CPU per event / best broker', 'at most', 0.35, ratio => ratio.cpu),
    byBest(MAIN_LISTENERS, 'unloaded latency p50 / best broker', 'at most', 0.8, ratio => ratio.latencyP50),
    byBest(MAIN_LISTENERS, 'unloaded latency p99 / best broker', 'at most', 1, ratio => ratio.latencyP99),
    byBest(MANY_LISTENERS, 'throughput / best broker', 'at least', 3, ratio => ratio.throughput),
  ],
  body,
  readme,
  plots: result => [transportsPlot(result)],
};

type Ratio = NonNullable<ListenersFigures['ratio']>;

/** A target of our own figures. */
function ours(
  listeners: number,
  figure: string,
  bound: Terms['bound'],
  limit: number,
  unit: Terms['unit'],
  of: (figures: TransportFigures) => number,
): BenchTarget<TransportsResult> {
  const measure = (result: TransportsResult) => {
    const figures = at(result, listeners)?.transports.gwyh;
    return figures === undefined ? NaN : of(figures);
  };
  return { item: 'Transports', conditions: `${listeners} listeners`, figure, bound, limit, unit, measure };
}

/** A target of our figures by those of the best broker. Without one of the brokers nobody knows whether it is the best. */
function byBest(
  listeners: number,
  figure: string,
  bound: Terms['bound'],
  limit: number,
  of: (ratio: Ratio) => number,
): BenchTarget<TransportsResult> {
  const measure = (result: TransportsResult) => {
    const ratio = at(result, listeners)?.ratio;
    return ratio === undefined ? NaN : of(ratio);
  };
  const doubt = (result: TransportsResult) => {
    const absent = BROKERS.filter(name => at(result, listeners)?.transports[name] === undefined);
    return absent.length === 0 ? undefined : `without ${absent.join(', ')}`;
  };
  return { item: 'Transports', conditions: `${listeners} listeners`, figure, bound, limit, unit: 'x', measure, doubt };
}

/** gwyh's throughput divided by that of NATS; NaN unless both were measured. */
export function toNats(figures: ListenersFigures | undefined): number {
  const { gwyh, nats } = figures?.transports ?? {};
  return (gwyh?.receivedPerSecond ?? NaN) / (nats?.receivedPerSecond ?? NaN);
}

function at({ byListeners }: TransportsResult, listeners: number): ListenersFigures | undefined {
  return byListeners.find(each => each.listeners === listeners);
}

function body(result: TransportsResult): string[] {
  const { rounds, flatOutSeconds, versions, byListeners } = result;
  return [
    `The emitter, the listeners and the broker are separate processes, ${pathText(result.path)}.
All use default options: gwyh is encrypted, and the others are not. Events are small objects with a cache key.

Throughput is the median of ${countText(rounds, 'round')} of about ${numberText(flatOutSeconds)} s at full
speed. The transports take turns. Each warms up for ${JIT_SECONDS} s per listener, so that the JIT compilers finish, and for
${WARM_UP_SECONDS} s before each round: a new or idle process is several times slower. "Handled" is the rate at the slowest listener. Latency, from \`emit()\` to the handler, is measured unloaded
and at half the full rate. Losses and duplicates are summed over all rounds and listeners. CPU is the total of all processes,
including the broker, per emitted event. Nest's TCP client connects to a single server, so it always has one listener.`,
    `"Burst" is the time until every listener has ${numberText(BURST_EVENTS)} events sent after at least ${IDLE_SECONDS} s of silence, measured once.`,
    Object.entries(versions)
      .map(([name, version]) => `- ${name}: ${version}`)
      .join('\n'),
    ...missingText(result),
    ...byListeners.flatMap(figures => [`### ${countText(figures.listeners, 'listener')}`, figuresTable(figures)]),
    '### gwyh relative to the best broker',
    ratioTable(byListeners),
  ];
}

function readme(result: TransportsResult): string[] {
  const main = at(result, MAIN_LISTENERS) ?? result.byListeners[0]!;
  return [
    `One emitting Nest process and ${countText(main.listeners, 'listener')}, ${pathText(result.path)}, compared with Nest's own transports:`,
    shortTable(main),
    ...missingText(result),
  ];
}

/** Brokers that are not among the results are named, and how to get them. */
function missingText({ missing, byListeners }: TransportsResult): string[] {
  const lines = BROKERS.filter(name => byListeners.every(({ transports }) => transports[name] === undefined)).map(
    name => missing.find(line => line.includes(name)) ?? `${name} was left out`,
  );
  return lines.length === 0 ? [] : [lines.map(line => `- **Missing:** ${line}`).join('\n')];
}

function nameText(name: string, listeners: number): string {
  const most = mostListeners(name as TransportName);
  return listeners > most ? `${name} (${countText(most, 'listener')})` : name;
}

export function figuresTable({ listeners, transports }: ListenersFigures): string {
  const rows = Object.entries(transports).map(([name, figures]) => [
    nameText(name, listeners),
    rateText(figures.emitPerSecond),
    rateText(figures.receivedPerSecond),
    numberText(figures.lost),
    numberText(figures.duplicates),
    latencyText(figures.latencyMs),
    latencyText(figures.halfLoadLatencyMs),
    numberText(figures.burstMs ?? NaN, 0),
    cpuText(figures),
    [figures.residentMib.emitter, figures.residentMib.listener, figures.residentMib.broker]
      .map(mib => numberText(mib, 0))
      .join(' / '),
    figures.copies === undefined ? '' : numberText(figures.copies, 2),
  ]);
  const head = [
    '',
    'Emitted /s',
    'Handled /s',
    'Lost',
    'Duplicates',
    'p50 / p99 unloaded, ms',
    'p50 / p99 half load, ms',
  ];
  return markdownTable([...head, 'Burst, ms', 'CPU µs/event', 'MiB emitter / listener / broker', 'Copies'], rows);
}

function shortTable({ listeners, transports }: ListenersFigures): string {
  const rows = Object.entries(transports).map(([name, figures]) => [
    nameText(name, listeners),
    rateText(figures.receivedPerSecond),
    numberText(figures.lost),
    numberText(figures.latencyMs.p50, 2),
    numberText(figures.latencyMs.p99, 2),
    cpuText(figures),
  ]);
  return markdownTable(['', 'handled /s', 'lost', 'p50 unloaded, ms', 'p99 unloaded, ms', 'CPU µs/event'], rows);
}

function ratioTable(byListeners: readonly ListenersFigures[]): string {
  const rows = byListeners.flatMap(figures => {
    if (figures.ratio === undefined) return [];
    const { throughput, cpu, latencyP50, latencyP99 } = figures.ratio;
    const ratios = [throughput, cpu, latencyP50, latencyP99];
    return [[countText(figures.listeners, 'listener'), ...ratios.map(ratio => `${numberText(ratio)}x`)]];
  });
  if (rows.length === 0) return 'No broker was measured.';
  return markdownTable(['', 'throughput', 'CPU per event', 'p50 unloaded', 'p99 unloaded'], rows);
}

function rateText(perSecond: number): string {
  return numberText(perSecond, 0);
}

function latencyText({ p50, p99 }: Latency): string {
  return `${numberText(p50, 2)} / ${numberText(p99, 2)}`;
}

/** Seconds for a million are microseconds for one. */
function cpuText({ cpuSecondsPerMillion }: TransportFigures): string {
  return numberText(cpuSecondsPerMillion, 1);
}
