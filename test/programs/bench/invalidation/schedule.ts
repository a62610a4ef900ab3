export interface PlannedEvent {
  readonly id: number;
  /** The index of the replica that emits it. */
  readonly emitter: number;
  /** From the start of the load. */
  readonly dueMs: number;
}

/** Poisson arrivals at this rate for each replica. */
export function poissonSchedule(replicas: number, perSecond: number, seconds: number): PlannedEvent[] {
  const events: PlannedEvent[] = [];
  const gapMs = () => (-Math.log(1 - Math.random()) * 1_000) / perSecond;
  for (let emitter = 0; emitter < replicas; emitter++) {
    for (let dueMs = gapMs(); dueMs < seconds * 1_000; dueMs += gapMs())
      events.push({ id: events.length, emitter, dueMs });
  }
  return events;
}
