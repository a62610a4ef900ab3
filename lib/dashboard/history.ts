import type { ChartPoint } from './snapshot.js';

const HISTORY_MS = 300_000;
/** The time axis starts this short, and grows with the history. */
const MIN_SPAN_MS = 30_000;
export const STEP_MS = 2_000;

/** Points further apart are not joined: nothing was measured between them. */
const MAX_GAP_MS = 30_000;

/** The last five minutes of several series. Kept here and not by the members, so that it outlasts a deployment. */
export class History<Values extends object> {
  private readonly series = new Map<string, { at: number; values: Values }[]>();

  /** Records the current values of the series that have some. Returns the points of each, on a shared time axis. */
  record(current: readonly [name: string, values: Values | undefined][], now: number): (Values & ChartPoint)[][] {
    for (const [name, points] of this.series) {
      while (points.length > 0 && now - points[0].at > HISTORY_MS) points.shift();
      if (points.length === 0) this.series.delete(name);
    }
    const spanMs = Math.max(MIN_SPAN_MS, ...[...this.series.values()].map(points => now - points[0].at));
    return current.map(([name, values]) => {
      const recorded = this.series.get(name) ?? [];
      const points = values ? [...recorded, { at: now, values }] : recorded;
      if (points.length > 0 && now - (recorded.at(-1)?.at ?? -Infinity) >= STEP_MS) this.series.set(name, points);
      return points.map((point, i) => ({
        x: 1 - (now - point.at) / spanMs,
        isAfterGap: i > 0 && point.at - points[i - 1].at > MAX_GAP_MS,
        ...point.values,
      }));
    });
  }
}
