/** A stream of events from each of the first `origins` nodes. */
export interface Load {
  readonly origins: number;
  readonly events: number;
  /** Between two events of one origin, ms. 0 for a burst. */
  readonly intervalMs: number;
  readonly bytes: number;
}

export const LOADS = {
  quiet: { origins: Infinity, events: 10, intervalMs: 5_000, bytes: 100 },
  busy: { origins: Infinity, events: 200, intervalMs: 50, bytes: 100 },
  burst: { origins: 1, events: 5_000, intervalMs: 0, bytes: 100 },
} as const satisfies Record<string, Load>;

export type LoadName = keyof typeof LOADS;

/** A cluster in zones, on any network. */
export interface Site {
  /** UDP payload that has crossed between zones so far. */
  readonly crossedBytes: number;
  readonly now: number;
  pass(ms: number): Promise<void>;
  /** Emits the events. Returns their number once all have arrived everywhere, and throws if they do not. */
  play(load: Load): Promise<number>;
}

const IDLE_MS = 30_000;

/** Lets acknowledgements follow, and busy streams become quiet again. */
const SETTLE_MS = 3_000;
const COOLING_MS = 12_000;

/** The bytes that cross between zones per event of each load, less the idle traffic. */
export async function crossedPerEvent<Name extends string>(
  site: Site,
  loads: Record<Name, Load>,
): Promise<Record<Name, number>> {
  const measure = async <T>(work: () => Promise<T>): Promise<{ bytes: number; ms: number; result: T }> => {
    const { crossedBytes, now } = site;
    const result = await work();
    await site.pass(SETTLE_MS);
    return { bytes: site.crossedBytes - crossedBytes, ms: site.now - now, result };
  };
  const idle = await measure(() => site.pass(IDLE_MS));
  const figures = {} as Record<Name, number>;
  for (const [name, load] of Object.entries<Load>(loads)) {
    const { bytes, ms, result: events } = await measure(() => site.play(load));
    figures[name as Name] = (bytes - (ms * idle.bytes) / idle.ms) / events;
    await site.pass(COOLING_MS);
  }
  return figures;
}

/** When each event is due and at which node, in order of time. The origins take turns. */
export function scheduleOf({ origins, events, intervalMs }: Load, nodes: number): { atMs: number; node: number }[] {
  const count = Math.min(origins, nodes);
  return Array.from({ length: count * events }, (_, i) => ({ atMs: (i * intervalMs) / count, node: i % count }));
}

export const KEYS = [`hex:${'0123abcd'.repeat(8)}`];
export const SILENT = { log(): void {}, warn(): void {}, error(): void {} };
