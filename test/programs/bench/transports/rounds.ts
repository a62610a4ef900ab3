import type { BenchOptions } from '../bench.js';
import { pause } from '../processes.js';
import { medians, roundedAll } from '../statistics.js';
import type { Cluster, Latency, RunFigures } from './cluster.js';

export const FLAT_OUT_SECONDS = 1;
export const BURST_EVENTS = 5_000;
/** Long enough for gwyh to discard its broadcast tree and restart congestion control. */
export const IDLE_SECONDS = 11;

/** Unmeasured time for each listener, with every transport. The JIT compilers of all processes share the cores. */
export const JIT_SECONDS = 2.5;
const FIRST_EVENTS = 5_000;
/** Unmeasured, at the start of each round: the processes were idle during the other transports' turns. */
export const WARM_UP_SECONDS = 1;
const HALF_LOAD_SECONDS = 0.4;
const UNLOADED_EVENTS = 400;
const UNLOADED_PER_SECOND = 500;

/** Medians of all rounds, except that losses and duplicates are sums. `latencyMs` is measured unloaded. */
export interface TransportFigures extends RunFigures {
  readonly halfLoadLatencyMs: Latency;
  readonly residentMib: { readonly emitter: number; readonly listener: number; readonly broker: number };
  /** gwyh only, beside NATS: at the rate of NATS's `halfLoadLatencyMs`. */
  readonly natsLoadLatencyMs?: Latency;
  /** gwyh only: copies of each event that reach a listener, including the first. */
  readonly copies?: number;
  /** Time until every listener has a burst that follows an idle period. Absent from quick runs. */
  readonly burstMs?: number;
  /** Events handled per second in the first second of new processes. */
  readonly coldPerSecond?: number;
}

export function roundsOf({ isQuick }: BenchOptions): number {
  return isQuick ? 1 : 3;
}

/** Measures the clusters in turns, so that noise affects them alike, and ends them. Returns figures by transport. */
export async function measureInRounds(
  clusters: readonly Cluster[],
  options: BenchOptions,
): Promise<Record<string, TransportFigures>> {
  const entries = clusters.map(cluster => ({
    cluster,
    rate: 0,
    coldRate: 0,
    idleSince: 0,
    rounds: [] as TransportFigures[],
  }));
  for (const entry of entries) {
    const until = performance.now() + (options.isQuick ? 1 : JIT_SECONDS * entry.cluster.size) * 1_000;
    const cold = { events: 0, seconds: 0 };
    while (performance.now() < until) {
      const events = Math.ceil(entry.rate / 2) || FIRST_EVENTS;
      entry.rate = (await entry.cluster.emit(events)).receivedPerSecond;
      // A run that crosses the end of the first second counts in part.
      const seconds = Math.min(events / entry.rate, 1 - cold.seconds);
      cold.events += seconds * entry.rate;
      cold.seconds += seconds;
    }
    entry.coldRate = cold.events / cold.seconds;
  }
  for (let round = 0; round < roundsOf(options); round++) {
    for (const entry of entries) {
      const nats = entries.find(({ cluster }) => cluster.transport === 'nats');
      const figures = await measureOnce(
        entry.cluster,
        entry.rate,
        entry.cluster.transport === 'gwyh' ? nats?.rate : undefined,
      );
      entry.rate = figures.receivedPerSecond;
      entry.idleSince = performance.now();
      entry.rounds.push(figures);
      options.progress(`${entry.cluster.transport}: ${Math.round(entry.rate)} events/s`);
    }
  }
  const result: Record<string, TransportFigures> = {};
  for (const { cluster, coldRate, idleSince, rounds } of entries) {
    const burst = options.isQuick ? undefined : await burstAfterIdle(cluster, idleSince);
    result[cluster.transport] = roundedAll({
      ...medians(rounds),
      coldPerSecond: coldRate,
      ...faultsOf(burst === undefined ? rounds : [...rounds, burst]),
      ...(burst !== undefined && { burstMs: (1_000 * BURST_EVENTS) / burst.receivedPerSecond }),
    });
    await cluster.end();
  }
  return result;
}

async function burstAfterIdle(cluster: Cluster, idleSince: number): Promise<RunFigures> {
  await pause(Math.max(0, idleSince + 1_000 * IDLE_SECONDS - performance.now()));
  return cluster.emit(BURST_EVENTS);
}

/**
 * @param rateBefore events per second in the previous run, which sizes this one.
 * @param natsRate the same of NATS, to compare the latency at one rate.
 */
async function measureOnce(cluster: Cluster, rateBefore: number, natsRate?: number): Promise<TransportFigures> {
  await cluster.emit(Math.ceil(rateBefore * WARM_UP_SECONDS));
  const [copiesBefore, eventsBefore] = await copiesOf(cluster);
  const flatOut = await cluster.emit(Math.ceil(rateBefore * FLAT_OUT_SECONDS));
  const [copies, events] = await copiesOf(cluster);
  const rate = flatOut.receivedPerSecond / 2;
  const halfLoad = await cluster.emit(Math.ceil(rate * HALF_LOAD_SECONDS), rate);
  const natsLoad = natsRate
    ? await cluster.emit(Math.ceil((natsRate / 2) * HALF_LOAD_SECONDS), natsRate / 2)
    : undefined;
  const unloaded = await cluster.emit(UNLOADED_EVENTS, UNLOADED_PER_SECOND);
  return {
    ...flatOut,
    ...faultsOf([flatOut, halfLoad, unloaded, ...(natsLoad ? [natsLoad] : [])]),
    ...(natsLoad && { natsLoadLatencyMs: natsLoad.latencyMs }),
    latencyMs: unloaded.latencyMs,
    halfLoadLatencyMs: halfLoad.latencyMs,
    residentMib: cluster.residentMib(),
    ...(cluster.transport === 'gwyh' && { copies: (copies - copiesBefore) / (events - eventsBefore) }),
  };
}

function faultsOf(runs: readonly RunFigures[]): Pick<RunFigures, 'lost' | 'duplicates'> {
  return {
    lost: runs.reduce((sum, run) => sum + run.lost, 0),
    duplicates: runs.reduce((sum, run) => sum + run.duplicates, 0),
  };
}

async function copiesOf(cluster: Cluster): Promise<[copies: number, events: number]> {
  return [await cluster.counter('segmentsReceived'), await cluster.counter('broadcastsDelivered')];
}
