import type { Role } from './setup.js';

export interface PlannedEvent {
  readonly id: number;
  /** The index of the member that emits it. */
  readonly emitter: number;
  /** From the start of the load. */
  readonly dueMs: number;
}

export interface Arrival {
  readonly id: number;
  /** From the call of `emit()` to the start of the handler. */
  readonly latencyMs: number;
}

export interface Deliveries {
  readonly latenciesMs: number[];
  /** Handler calls that were due and did not happen. */
  readonly lost: number;
}

/** Poisson arrivals at this rate for each member that emits. */
export function poissonSchedule(roles: readonly Role[], perSecond: number, seconds: number): PlannedEvent[] {
  const events: PlannedEvent[] = [];
  const gapMs = () => (-Math.log(1 - Math.random()) * 1_000) / perSecond;
  for (const [emitter, { emits }] of roles.entries()) {
    if (emits === undefined || perSecond === 0) continue;
    for (let dueMs = gapMs(); dueMs < seconds * 1_000; dueMs += gapMs())
      events.push({ id: events.length, emitter, dueMs });
  }
  return events;
}

/**
 * What became of these events. Each is due once in a queue group, and at every other listener but its own emitter.
 * @param arrivals by member. Members without an entry are not counted.
 */
export function deliveriesOf(
  events: readonly PlannedEvent[],
  roles: readonly Role[],
  arrivals: ReadonlyMap<number, readonly Arrival[]>,
): Deliveries {
  const keyOf = (id: number, member: number) => `${id} ${roles[member]!.queue ?? member}`;
  const due = new Set<string>();
  for (const { id, emitter } of events) {
    for (const member of arrivals.keys()) {
      if (member !== emitter && roles[member]!.handles === roles[emitter]!.emits) due.add(keyOf(id, member));
    }
  }
  const latenciesMs: number[] = [];
  for (const [member, ofMember] of arrivals) {
    for (const { id, latencyMs } of ofMember) if (due.delete(keyOf(id, member))) latenciesMs.push(latencyMs);
  }
  return { latenciesMs, lost: due.size };
}
