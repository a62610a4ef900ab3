import type { Product } from '../products/product.js';
import { type Arrival, type ChangeOutcome, LOST_MS, type Served } from './product-change.js';

/** Whether the event arrived as it should: once, and from the homie that emitted it. */
export function arrivedOnce({ emitter }: ChangeOutcome, { received }: Arrival): boolean {
  return received.length === 1 && received[0]!.from === emitter.id;
}

/** Whether the homie served the new product and label after the event. */
export function servesNewProduct({ product }: ChangeOutcome, { after }: Arrival): boolean {
  return staleParts(after, product).length === 0;
}

/** The homies that had nothing to invalidate, a line each. That is normal after a crash, but not in an undisturbed round. */
export function doubtsOf({ product, arrivals }: ChangeOutcome): string[] {
  return arrivals
    .filter(({ before }) => !before.fromCache)
    .map(({ homie }) => `${homie.name}: proves nothing, because the old "${product.id}" was not in its cache`);
}

/** Everything that went wrong, a line each. */
export function problemsOf(outcome: ChangeOutcome): string[] {
  const { emitter, product, ownAfter, ownRuns } = outcome;
  const problems = outcome.arrivals.flatMap(arrival => {
    const way = `${emitter.name} -> ${arrival.homie.name}: cache.invalidate of "${product.id}"`;
    return [...arrivalProblems(outcome, arrival), ...cacheProblems(outcome, arrival)].map(line => `${way} ${line}`);
  });
  if (ownRuns !== 1) problems.push(`${emitter.name}: handled its own event ${ownRuns} times`);
  if (staleParts(ownAfter, product).length > 0) {
    problems.push(`${emitter.name}: serves the old "${product.id}" after changing it`);
  }
  return problems;
}

/** The closing lines of a round. */
export function summarise(outcomes: readonly ChangeOutcome[]): string[] {
  const arrivals = outcomes.flatMap(outcome => outcome.arrivals.map(arrival => ({ outcome, arrival })));
  const once = arrivals.filter(({ outcome, arrival }) => arrivedOnce(outcome, arrival));
  const fresh = arrivals.filter(
    ({ outcome, arrival }) => arrival.before.fromCache && servesNewProduct(outcome, arrival),
  );
  const times = once.map(({ arrival }) => arrival.received[0]!.afterMs).sort((a, b) => a - b);
  const lines = [
    `${once.length} of ${arrivals.length} events arrived exactly once.`,
    `${fresh.length} of ${arrivals.length} caches served the old product before the event and the new one after it.`,
  ];
  if (times.length === 0) return lines;
  const median = times[Math.floor(times.length / 2)]!;
  return [...lines, `From emit to handler: median ${median.toFixed(2)} ms, slowest ${times.at(-1)!.toFixed(2)} ms.`];
}

/** A later revision is not stale: someone may have changed the product again. */
function staleParts(served: Served, { revision }: Product): string[] {
  return (['product', 'label'] as const).filter(part => served[part].revision < revision);
}

function arrivalProblems(outcome: ChangeOutcome, arrival: Arrival): string[] {
  if (arrivedOnce(outcome, arrival)) return [];
  const { received } = arrival;
  if (received.length === 0) return [`did not arrive within ${LOST_MS} ms`];
  if (received.length > 1) return [`arrived ${received.length} times`];
  return [`arrived in the name of another homie, ${received[0]!.from}`];
}

function cacheProblems({ product }: ChangeOutcome, { after }: Arrival): string[] {
  return staleParts(after, product).map(part => `left the old ${part} in the cache`);
}
