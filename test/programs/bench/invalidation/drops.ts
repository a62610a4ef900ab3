import type { PlannedEvent } from './schedule.js';

export interface ReplicaReport {
  /** By the id of the key. 0 where it has not happened at this replica. */
  readonly calledAtUs: ArrayLike<number>;
  readonly droppedAtUs: ArrayLike<number>;
  /** The keys that the cache still holds at the end. */
  readonly cachedIds: readonly number[];
  readonly warnings: number;
}

/** For each invalidation that reached all other replicas: the time from its call until the last dropped the key. */
export function latenciesOf(events: readonly PlannedEvent[], reports: readonly ReplicaReport[]): number[] {
  return events.flatMap(({ id, emitter }) => {
    const dropsUs = reports.filter((_, replica) => replica !== emitter).map(({ droppedAtUs }) => droppedAtUs[id]!);
    return dropsUs.includes(0) ? [] : (Math.max(...dropsUs) - reports[emitter]!.calledAtUs[id]!) / 1_000;
  });
}

/** The invalidations that some replica has not seen, or whose key it still holds. */
export function countLost(events: readonly PlannedEvent[], reports: readonly ReplicaReport[]): number {
  const stillCached = new Set(reports.flatMap(({ cachedIds }) => cachedIds));
  const dropped = events.filter(({ id }) => !stillCached.has(id));
  return events.length - latenciesOf(dropped, reports).length;
}
