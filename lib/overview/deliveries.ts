import type { DeliveryStatistics } from '../runtime/index.js';
import { handlersOf, type Observation } from './observation.js';
import { addCounts, sum } from './rates.js';
import { takesDelivery } from './recipients.js';
import type { DeliveryView } from './views.js';

type Row = DeliveryStatistics & { readonly unhandled?: number };

/** The events of each service that wait, were given up or found no handler, by pattern and recipient. */
export function describeDeliveries(services: ReadonlyMap<string, readonly Observation[]>): DeliveryView[] {
  const live = [...services].map(([name, replicas]) => {
    const running = replicas.filter(({ member }) => member.state !== 'down');
    return { name, rows: running.flatMap(rowsOf), handlers: running.flatMap(handlersOf) };
  });
  return live.flatMap(({ name: from, rows }) =>
    [...Map.groupBy(rows, row => JSON.stringify([row.pattern, row.service, row.queue]))]
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([, alike]): DeliveryView => {
        const [{ pattern, service, queue }] = alike;
        const workers = live.filter(({ name, handlers }) => handlers.some(each => takesDelivery(name, each, alike[0])));
        const waitingForKey = sum(alike, row => row.waitingForKey ?? 0);
        return {
          from,
          pattern,
          service,
          queue,
          handledBy: workers.map(({ name }) => name),
          waiting: sum(alike, row => row.waiting),
          ...(waitingForKey > 0 && { waitingForKey, busiestKey: findBusiestKey(alike) }),
          oldestMs: Math.max(...alike.map(row => row.oldestMs)),
          retrying: sum(alike, row => row.retrying),
          givenUp: addCounts(alike.map(row => row.givenUp)),
          unhandled: sum(alike, row => row.unhandled ?? 0),
        };
      }),
  );
}

/** The events that wait or pause, whatever for. */
export function backlogOf(delivery: Pick<DeliveryView, 'waiting' | 'waitingForKey' | 'retrying'>): number {
  return delivery.waiting + (delivery.waitingForKey ?? 0) + delivery.retrying;
}

/** Each replica of the emitter names one key, and several may name the same. */
function findBusiestKey(rows: readonly Row[]): DeliveryView['busiestKey'] {
  const named = rows.flatMap(({ busiestKey }) => busiestKey ?? []);
  const keys = [...Map.groupBy(named, ({ key }) => key)].map(([key, lines]) => ({
    key,
    waiting: sum(lines, line => line.waiting),
    oldestMs: Math.max(...lines.map(line => line.oldestMs)),
  }));
  return keys.sort((a, b) => b.waiting * b.oldestMs - a.waiting * a.oldestMs).at(0);
}

function rowsOf({ status }: Observation): Row[] {
  const { deliveries = [], patterns = [] } = status?.statistics ?? {};
  const idle = { addressed: 0, waiting: 0, oldestMs: 0, retrying: 0, givenUp: {} };
  return [
    ...deliveries.filter(row => backlogOf(row) > 0 || Object.keys(row.givenUp).length > 0),
    ...patterns.flatMap(({ pattern, unhandled }) => (unhandled ? [{ ...idle, pattern, unhandled }] : [])),
  ];
}
