import type { DeliveryStatistics } from '../runtime/index.js';
import { groupBy } from './group-by.js';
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
    [...groupBy(rows, row => JSON.stringify([row.pattern, row.service, row.queue]))]
      .sort(([a], [b]) => a.localeCompare(b))
      .map(([, alike]): DeliveryView => {
        const [{ pattern, service, queue }] = alike;
        const workers = live.filter(({ name, handlers }) => handlers.some(each => takesDelivery(name, each, alike[0])));
        return {
          from,
          pattern,
          service,
          queue,
          handledBy: workers.map(({ name }) => name),
          waiting: sum(alike, row => row.waiting),
          oldestMs: Math.max(...alike.map(row => row.oldestMs)),
          retrying: sum(alike, row => row.retrying),
          givenUp: addCounts(alike.map(row => row.givenUp)),
          unhandled: sum(alike, row => row.unhandled ?? 0),
        };
      }),
  );
}

function rowsOf({ status }: Observation): Row[] {
  const { deliveries = [], patterns = [] } = status?.statistics ?? {};
  const idle = { addressed: 0, waiting: 0, oldestMs: 0, retrying: 0, givenUp: {} };
  return [
    ...deliveries.filter(({ waiting, retrying, givenUp }) => waiting + retrying > 0 || Object.keys(givenUp).length > 0),
    ...patterns.flatMap(({ pattern, unhandled }) => (unhandled ? [{ ...idle, pattern, unhandled }] : [])),
  ];
}
