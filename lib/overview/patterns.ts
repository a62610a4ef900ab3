import { isInternal } from './internal-patterns.js';
import { handlersOf, type Observation } from './observation.js';
import { compare } from './order.js';
import { figuresOf } from './rates.js';
import type { ErrorView, PatternView } from './views.js';

const keyOf = ({ direction, pattern, kind, queue }: Omit<PatternView, 'lastError'>): string =>
  JSON.stringify([direction, pattern, kind, queue]);

/** What the replicas of one service handle and send. @param names of the members, by id. */
export function describePatterns(replicas: readonly Observation[], names: ReadonlyMap<string, string>): PatternView[] {
  const rates = replicas.flatMap(replica => replica.rates ?? []);
  const measured = Map.groupBy(rates, keyOf);
  const errors = findLastErrors(replicas, names);
  const handlers = replicas.flatMap(handlersOf).map(row => ({ ...row, direction: 'handled' as const }));
  return [...Map.groupBy([...handlers, ...rates], keyOf)]
    .sort(([a], [b]) => compare(a, b))
    .map(([key, [{ kind, direction, pattern, queue }]]) => {
      const rows = measured.get(key);
      return {
        kind,
        direction,
        pattern,
        queue,
        figures: rows && figuresOf(rows),
        ...(isInternal(pattern) && { isInternal: true }),
        ...(errors.has(key) && { lastError: errors.get(key) }),
      };
    });
}

/** Only from rates, because the ages in an old status are wrong. */
function findLastErrors(replicas: readonly Observation[], names: ReadonlyMap<string, string>): Map<string, ErrorView> {
  const latest = new Map<string, ErrorView>();
  for (const { member, rates = [] } of replicas) {
    for (const row of rates) {
      const { lastError } = row;
      if (lastError === undefined || lastError.ageMs >= (latest.get(keyOf(row))?.ageMs ?? Infinity)) continue;
      latest.set(keyOf(row), { ...lastError, replica: names.get(member.id)! });
    }
  }
  return latest;
}
