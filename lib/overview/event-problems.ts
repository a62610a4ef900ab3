import { backlogOf } from './deliveries.js';
import { addCounts, FAILING, figuresOf, MIN_EVIDENCE, type Rates, sum } from './rates.js';
import { takesDelivery } from './recipients.js';
import type { DeliveryView, Problem } from './views.js';

/** Events that are younger than this many ms are on their way, even if no member handles them at the moment. */
const ABSENT_MS = 2_000;

/** From this age of its oldest event, a backlog is a problem. */
const AGEING_MS = 10_000;

type ServiceRates = ReadonlyMap<string, readonly Rates[]>;

/** What is wrong with the events that a service handles and emits. Causes come before their consequences. */
export function findEventProblems(name: string, rates: ServiceRates, deliveries: readonly DeliveryView[]): Problem[] {
  const events = (rates.get(name) ?? []).filter(({ kind }) => kind === 'event');
  const patternsOf = (direction: Rates['direction']): [string, Rates[]][] => [
    ...Map.groupBy(
      events.filter(row => row.direction === direction),
      row => row.pattern,
    ),
  ];
  const emitted = deliveries.filter(({ from }) => from === name);
  const incoming = deliveries.filter(({ handledBy }) => handledBy.includes(name));
  return [
    ...patternsOf('handled').flatMap(([pattern, rows]) => findHandlerProblems(pattern, rows)),
    ...incoming.flatMap(delivery => explainBacklog(delivery, rates)),
    ...emitted.flatMap(delivery => findWaitingProblem(delivery, rates) ?? []),
    ...patternsOf('sent').flatMap(([pattern, rows]) => findEmitterProblems(pattern, rows)),
  ];
}

function findHandlerProblems(pattern: string, rows: readonly Rates[]): Problem[] {
  const problems: Problem[] = [];
  const { perSecond, backlog, errorRatio } = figuresOf(rows);
  // No emitter follows the events of handlers outside groups, so their wait is estimated.
  const waitsLong = perSecond > 0 && (1_000 * backlog) / perSecond >= AGEING_MS;
  if (waitsLong && !rows.some(row => row.stuck)) problems.push(tooFewWorkers(pattern));
  if (sum(rows, row => row.errors) >= MIN_EVIDENCE && errorRatio > FAILING)
    problems.push({ level: 'fail', text: `failing handler for ${pattern}` });
  return problems;
}

function tooFewWorkers(pattern: string): Problem {
  return { level: 'warn', text: `too few workers for ${pattern}` };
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
  const { pattern, handledBy, oldestMs, retrying } = delivery;
  if (handledBy.length === 0 && oldestMs >= ABSENT_MS) return { level: 'fail', text: describeAbsence(delivery, rates) };
  if (isAgeing(delivery)) return { level: 'warn', text: `backlog of ${pattern}` };
  return retrying >= MIN_EVIDENCE ? { level: 'warn', text: `retries ${pattern}` } : undefined;
}

function describeAbsence({ pattern, service, queue }: DeliveryView, rates: ServiceRates): string {
  if (service === undefined) return `absent queue group ${queue} for ${pattern}`;
  return rates.has(service) ? `no handler for ${pattern} in ${service}` : `absent service ${service} for ${pattern}`;
}

/** Why events wait long although their service runs. */
function explainBacklog(delivery: DeliveryView, rates: ServiceRates): Problem[] {
  if (!isAgeing(delivery)) return [];
  const { pattern, busiestKey } = delivery;
  const busy = busiestKey !== undefined && busiestKey.oldestMs >= AGEING_MS ? busiestKey : undefined;
  const handlers = handlersOf(delivery, rates);
  // A handler's backlog has only the events that wait for a free slot. Beside a busy key, a few of those prove nothing.
  const { open, backlog } = figuresOf(handlers);
  const lacksSlots = open > 0 && backlog >= (busy === undefined ? 1 : open);
  const problems: Problem[] = [];
  // Without free slots, every key has a line.
  if (busy !== undefined && (!lacksSlots || 2 * busy.waiting > backlogOf(delivery)))
    problems.push({ level: 'warn', text: `busy key ${JSON.stringify(busy.key)} for ${pattern}` });
  if (lacksSlots && !handlers.some(row => row.stuck)) problems.push(tooFewWorkers(pattern));
  return problems;
}

/** A retried event is old as soon as its pause ends, so a few of those prove nothing. */
function isAgeing({ waiting, waitingForKey = 0, oldestMs, retrying }: DeliveryView): boolean {
  return oldestMs >= AGEING_MS && waiting + waitingForKey > retrying;
}

function handlersOf(delivery: DeliveryView, rates: ServiceRates): Rates[] {
  return delivery.handledBy.flatMap(name =>
    (rates.get(name) ?? []).filter(row => row.direction === 'handled' && takesDelivery(name, row, delivery)),
  );
}
