import type { GwyhCache, GwyhCacheStats } from 'nestjs-gwyh/cache';

export function exportStats(cache: GwyhCache, gauge: (name: string, value: number) => void): void {
  const stats = cache.stats();
  // Release 0.6.0 did not need `?? 0`. The lines below need the optional figures of 0.7.0.
  for (const name of Object.keys(stats) as (keyof GwyhCacheStats)[]) gauge(name, stats[name] ?? 0);
}

declare const fixture: Omit<GwyhCacheStats, 'bytes' | 'staleHits' | 'loadTimeouts'>;
export const stub: Pick<GwyhCache, 'stats'> = { stats: () => fixture };
export const figure: keyof GwyhCacheStats = 'bytes';
