import { spreadText } from '../../report/text.js';

export const STORAGES = ['memory', 'redis', 'gwyh'] as const;
export const LOADS = ['steady', 'busy'] as const;

export type Load = (typeof LOADS)[number];
export type Run = Record<(typeof STORAGES)[number], { medianMs: number; cpuMs: number }>;
export type ThrottlerResult = Record<Load, Run[]> & { frozenMs: number[] };

/** A storage adds what it takes beyond the throttler's own. */
export const latencyRatio = ({ memory, redis, gwyh }: Run): number =>
  (gwyh.medianMs - memory.medianMs) / Math.max(redis.medianMs - memory.medianMs, 0);

export const cpuRatio = ({ redis, gwyh }: Run): number => gwyh.cpuMs / redis.cpuMs;

export const THROTTLER_COLUMNS = ['Load', 'Storage', 'Median latency, ms', 'CPU per request, ms'];

const NAMES = { memory: "Nest's own", redis: 'Redis', gwyh: 'gwyh' };

export function throttlerCells(result: ThrottlerResult): string[][] {
  return LOADS.flatMap(load => {
    const of = (figure: (run: Run) => number): string => spreadText(result[load].map(figure));
    return [
      ...STORAGES.map(name => [load, NAMES[name], of(run => run[name].medianMs), of(run => run[name].cpuMs)]),
      [load, 'gwyh / Redis', of(latencyRatio), of(cpuRatio)],
    ];
  });
}

export const frozenText = ({ frozenMs }: ThrottlerResult): string =>
  `With one replica frozen, the slowest request takes ${spreadText(frozenMs)} ms.`;
