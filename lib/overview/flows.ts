import { matchesPattern, OTHER_PATTERNS, type PatternInfo } from '../runtime/index.js';
import { groupBy } from './group-by.js';
import { handlersOf, type Observation } from './observation.js';
import { FAILING, figuresOf, type Rates } from './rates.js';
import type { Figures, FlowView } from './views.js';

export function handles({ pattern, wildcards }: PatternInfo, name: string): boolean {
  return pattern === name || (wildcards === true && matchesPattern(pattern, name));
}

/**
 * Requests are counted by their callers, for each service that they went to. An emitter counts its events by pattern
 * only, so their flow leads to each service with a matching handler, and has the errors and latency of those handlers.
 */
export function findFlows(services: ReadonlyMap<string, readonly Observation[]>): FlowView[] {
  const parts = [...services].map(([name, replicas]) => {
    const rates = replicas.flatMap(replica => replica.rates ?? []);
    const events = (direction: string) => rates.filter(row => row.kind === 'event' && row.direction === direction);
    const handlers = replicas.flatMap(handlersOf).filter(row => row.kind === 'event' && row.pattern !== OTHER_PATTERNS);
    return {
      name,
      isAlone: replicas.length === 1,
      requests: groupBy(rates, row => row.to ?? ''),
      emitted: [...groupBy(events('sent'), row => row.pattern)],
      handled: groupBy(events('handled'), row => row.pattern),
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
      const emitted = from.emitted.filter(([name]) => to.handlers.some(handler => handles(handler, name)));
      const handlers = to.handlers.filter(handler => emitted.some(([name]) => handles(handler, name)));
      const outcome = figuresOf(handlers.flatMap(({ pattern }) => to.handled.get(pattern) ?? []));
      // An instance does not usually get its own events.
      if (emitted.length === 0 || (from === to && from.isAlone && outcome.perSecond === 0)) return flows;
      const sent = emitted.flatMap(([, rows]) => rows);
      add('event', sent, { ...outcome, perSecond: figuresOf(sent).perSecond });
      return flows;
    }),
  );
}
