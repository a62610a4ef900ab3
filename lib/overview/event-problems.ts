import { groupBy } from './group-by.js';
import { addCounts, FAILING, figuresOf, MIN_EVIDENCE, type Rates, sum } from './rates.js';
import { takesDelivery } from './recipients.js';
import type { DeliveryView, Problem } from './views.js';

/** Events that are younger than this many ms are on their way, even if no member handles them at the moment. */
const ABSENT_MS = 2_000;

/** From this age of its oldest event, a backlog is a problem. */
const AGEING_MS = 10_000;

/** The rates of each service, by its name. */
type ServiceRates = ReadonlyMap<string, readonly Rates[]>;

/** What is wrong with the events that a service handles and emits. Causes come before their consequences. */
export function findEventProblems(name: string, rates: ServiceRates, deliveries: readonly DeliveryView[]): Problem[] {
  const events = (rates.get(name) ?? []).filter(({ kind }) => kind === 'event');
  const patternsOf = (direction: Rates['direction']): [string, Rates[]][] => [
    ...groupBy(
      events.filter(row => row.direction === direction),
      row => row.pattern,
    ),
  ];
  const emitted = deliveries.filter(({ from }) => from === name);
  const overloaded = deliveries.filter(each => each.handledBy.includes(name) && isOverloaded(each, rates));
  return [
    ...patternsOf('handled').flatMap(([pattern, rows]) => findHandlerProblems(pattern, rows)),
    ...overloaded.map(({ pattern }): Problem => ({ level: 'warn', text: `too few workers for ${pattern}` })),
    ...emitted.flatMap(delivery => findWaitingProblem(delivery, rates) ?? []),
    ...patternsOf('sent').flatMap(([pattern, rows]) => findEmitterProblems(pattern, rows)),
  ];
}

function findHandlerProblems(pattern: string, rows: readonly Rates[]): Problem[] {
  const problems: Problem[] = [];
  if (rows.some(row => row.stuck)) problems.push({ level: 'fail', text: `stuck handler for ${pattern}` });
  if (sum(rows, row => row.errors) >= MIN_EVIDENCE && figuresOf(rows).errorRatio > FAILING)
    problems.push({ level: 'fail', text: `failing handler for ${pattern}` });
  return problems;
}

function findEmitterProblems(pattern: string, rows: readonly Rates[]): Problem[] {
  const problems: Problem[] = [];
  const reasons = Object.keys(addCounts(rows.map(row => row.givenUp ?? {})));
  if (reasons.length > 0) problems.push({ level: 'fail', text: `loses ${pattern} (${reasons.join(', ')})` });
  else if (rows.some(row => row.errors > 0)) problems.push({ level: 'fail', text: `loses ${pattern}` });
  if (rows.some(row => row.unhandled)) problems.push({ level: 'warn', text: `no handler for ${pattern}` });
  return problems;
}

function findWaitingProblem(delivery: DeliveryView, rates: ServiceRates): Problem | undefined {
  const { pattern, service, handledBy, oldestMs, retrying } = delivery;
  if (handledBy.length === 0 && oldestMs >= ABSENT_MS) return { level: 'fail', text: describeAbsence(delivery, rates) };
  if (oldestMs < AGEING_MS) return undefined;
  if (retrying > 0) return { level: 'warn', text: `retries ${pattern}` };
  if (countQueued(delivery, rates) <= 0) return undefined;
  return { level: 'warn', text: `backlog of ${pattern}${service === undefined ? '' : ` for ${service}`}` };
}

function describeAbsence({ pattern, service, queue }: DeliveryView, rates: ServiceRates): string {
  if (service === undefined) return `absent queue group ${queue} for ${pattern}`;
  return rates.has(service) ? `no handler for ${pattern} in ${service}` : `absent service ${service} for ${pattern}`;
}

/** Whether the handlers work, and events still wait long for their turn. */
function isOverloaded(delivery: DeliveryView, rates: ServiceRates): boolean {
  const handlers = handlersOf(delivery, rates);
  const running = sum(handlers, row => row.open);
  const isWorking = running > 0 && !handlers.some(row => row.stuck);
  // A retry makes an event old without a queue, so a short queue then proves nothing.
  return isWorking && delivery.oldestMs >= AGEING_MS && countQueued(delivery, rates) > delivery.retrying;
}

/** The events that neither run nor pause before a retry. */
function countQueued(delivery: DeliveryView, rates: ServiceRates): number {
  return delivery.waiting - delivery.retrying - sum(handlersOf(delivery, rates), row => row.open);
}

function handlersOf(delivery: DeliveryView, rates: ServiceRates): Rates[] {
  return delivery.handledBy.flatMap(name =>
    (rates.get(name) ?? []).filter(row => row.direction === 'handled' && takesDelivery(name, row, delivery)),
  );
}
