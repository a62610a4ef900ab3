import { OTHER_PATTERNS } from '../runtime/index.js';
import { handlersOf, type Observation } from './observation.js';
import { FAILING, figuresOf, type Rates, sum } from './rates.js';
import { handles } from './recipients.js';
import type { Figures, FlowView } from './views.js';

/**
 * Requests are counted by their callers, for each service that they went to. Events lead to the service that they were
 * for, or else to each one with a matching handler, and have the errors and latency of those handlers.
 */
export function findFlows(services: ReadonlyMap<string, readonly Observation[]>): FlowView[] {
  const parts = [...services].map(([name, replicas]) => {
    const rates = replicas.flatMap(replica => replica.rates ?? []);
    const events = (direction: string) => rates.filter(row => row.kind === 'event' && row.direction === direction);
    const handlers = replicas.flatMap(handlersOf).filter(row => row.kind === 'event' && row.pattern !== OTHER_PATTERNS);
    return {
      name,
      isAlone: replicas.length === 1,
      isMeasured: replicas.every(replica => replica.rates !== undefined),
      requests: Map.groupBy(rates, row => row.to ?? ''),
      emitted: [...Map.groupBy(events('sent'), row => row.pattern)],
      handled: Map.groupBy(events('handled'), row => row.pattern),
      handlers: [...new Map(handlers.map(handler => [handler.pattern, handler])).values()],
    };
  });
  return parts.flatMap(from =>
    parts.flatMap(to => {
      const flows: FlowView[] = [];
      const add = (kind: FlowView['kind'], sent: readonly Rates[], figures: Figures): void => {
        const patterns = [...new Set(sent.map(row => row.pattern))].sort();
        flows.push({ from: from.name, to: to.name, kind, patterns, figures, isFailing: figures.errorRatio > FAILING });
      };
      const requests = from.requests.get(to.name);
      if (requests !== undefined) add('request', requests, figuresOf(requests));
      const emitted = from.emitted.filter(
        ([name, rows]) =>
          to.handlers.some(handler => handles(handler, name)) && rows.some(row => isSentTo(row, to.name)),
      );
      const handlers = to.handlers.filter(handler => emitted.some(([name]) => handles(handler, name)));
      const outcome = figuresOf(handlers.flatMap(({ pattern }) => to.handled.get(pattern) ?? []));
      // With `deliverToSelf: false`, an instance does not get its own events.
      if (emitted.length === 0 || (from === to && from.isAlone && outcome.perSecond === 0)) return flows;
      const sent = emitted.flatMap(([, rows]) => rows);
      const offered = sum(
        sent,
        row => ((row.broadcasts ?? row.count) + (row.addressed?.get(to.name) ?? 0)) / row.seconds,
      );
      // Zones, a queue group that spans services, or a backlog may keep events from these handlers.
      add('event', sent, { ...outcome, perSecond: to.isMeasured ? Math.min(offered, outcome.perSecond) : offered });
      return flows;
    }),
  );
}

/** Whether the member has ever emitted the pattern in a way that reaches the service. */
function isSentTo({ hasBroadcast, addressed }: Rates, service: string): boolean {
  return hasBroadcast || addressed?.has(service) === true;
}
