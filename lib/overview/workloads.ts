import { backlogOf } from './deliveries.js';
import type { Observation } from './observation.js';
import { type Rates, sum } from './rates.js';
import { handles } from './recipients.js';
import type { DeliveryView, Workload } from './views.js';

/** The events of one pattern from one replica, for one service or for all. Rates are per second. */
interface Stream {
  readonly from: string;
  readonly pattern: string;
  readonly to: string | undefined;
  readonly emitted: number;
}

/** A handler of one service, on all its replicas. */
interface Consumer {
  readonly service: string;
  readonly streams: readonly Stream[];
  readonly emitted: number;
  readonly finished: number;
}

/** By the name of the service. Covers the events that a service handles, and those that it emits for others. */
export function measureWorkloads(
  services: ReadonlyMap<string, readonly Observation[]>,
  deliveries: readonly DeliveryView[],
): Map<string, Workload> {
  const streams = [...services].flatMap(([name, replicas]) => replicas.flatMap(each => streamsOf(name, each)));
  const byPattern = Map.groupBy(streams, ({ pattern }) => pattern);
  const consumers = [...services].flatMap(([name, replicas]) => consumersOf(name, replicas, byPattern));
  const finishedRates = finishedRatesOf(consumers);
  return new Map(
    [...services].map(([name, replicas]) => {
      const own = consumers.filter(({ service }) => service === name);
      const incoming = new Set(own.flatMap(consumer => consumer.streams));
      const outgoing = streams.filter(stream => stream.from === name && !incoming.has(stream));
      const workload = {
        backlog: countBacklog(name, replicas, deliveries),
        emittedPerSecond: sum([...own, ...outgoing], ({ emitted }) => emitted),
        finishedPerSecond:
          sum(own, each => each.finished) + sum(outgoing, each => meanOf(finishedRates.get(each) ?? [])),
      };
      return [name, workload];
    }),
  );
}

function streamsOf(from: string, replica: Observation): Stream[] {
  const sent = (replica.rates ?? []).filter(row => row.kind === 'event' && row.direction === 'sent');
  return sent.flatMap(({ pattern, count, broadcasts = count, hasBroadcast, addressed = [], seconds }) => {
    const counts = [...(hasBroadcast ? [[undefined, broadcasts] as const] : []), ...addressed];
    return counts.map(([to, events]) => ({ from, pattern, to, emitted: events / seconds }));
  });
}

function consumersOf(
  service: string,
  replicas: readonly Observation[],
  byPattern: ReadonlyMap<string, readonly Stream[]>,
): Consumer[] {
  const handlers = ratesOf(replicas).filter(row => row.kind === 'event' && row.direction === 'handled');
  return [...Map.groupBy(handlers, row => JSON.stringify([row.pattern, row.queue])).values()].map(rows => {
    const [handler] = rows;
    const names = handler.wildcards ? [...byPattern.keys()].filter(name => handles(handler, name)) : [handler.pattern];
    const streams = names.flatMap(name => byPattern.get(name) ?? []).filter(({ to = service }) => to === service);
    const finished = sum(rows, row => row.succeeded / row.seconds);
    const emitted = sum(streams, each => each.emitted);
    if (handler.queue !== undefined) return { service, streams, emitted, finished };
    // Outside a group, each replica runs each event.
    const own = sum(streams, stream => (stream.from === service && stream.to === undefined ? stream.emitted : 0));
    const runsPerEvent = skipsOwnEvents(rows, emitted, own) ? rows.length - own / emitted : rows.length;
    return { service, streams, emitted, finished: finished / Math.max(1, runsPerEvent) };
  });
}

/** A status does not tell of `deliverToSelf: false`. It shows as idle handlers that lack about the service's own events. */
function skipsOwnEvents(rows: readonly Rates[], emitted: number, own: number): boolean {
  const lacking = emitted * rows.length - sum(rows, row => row.count / row.seconds);
  return rows.every(({ backlog }) => backlog === 0) && Math.abs(lacking - own) < own / 2;
}

/** The rate at which each consumer finishes the events of a stream. Handlers do not tell emitters apart, so it is a share. */
function finishedRatesOf(consumers: readonly Consumer[]): Map<Stream, number[]> {
  const rates = new Map<Stream, number[]>();
  for (const { streams, finished } of consumers) {
    const total = sum(streams, ({ emitted }) => emitted);
    for (const stream of streams) {
      const share = total > 0 ? stream.emitted / total : 1 / streams.length;
      rates.getOrInsert(stream, []).push(share * finished);
    }
  }
  return rates;
}

/** The events of a queue group are counted by their emitters, also while they wait at a member. */
function countBacklog(name: string, replicas: readonly Observation[], deliveries: readonly DeliveryView[]): number {
  const own = deliveries.filter(({ from, service, handledBy }) => [from, service, ...handledBy].includes(name));
  const rates = ratesOf(replicas).filter(row => row.kind === 'request' || row.direction === 'handled');
  const inGroups = sum(rates, row => (row.queue === undefined ? 0 : row.backlog));
  // An emitter that is silent or gone reports no deliveries.
  return Math.max(inGroups, sum(own, backlogOf)) + sum(rates, row => row.backlog) - inGroups;
}

function ratesOf(replicas: readonly Observation[]): Rates[] {
  return replicas.flatMap(({ rates }) => rates ?? []);
}

function meanOf(values: readonly number[]): number {
  return sum(values, value => value) / Math.max(1, values.length);
}
