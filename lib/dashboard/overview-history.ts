import type { CacheFigures, CacheView, Figures, Overview, ServiceView, Workload } from '../overview/index.js';
import { History, STEP_MS } from './history.js';
import type { ChartedCache, ChartedOverview, ChartedService } from './snapshot.js';

export class OverviewHistory {
  private readonly services = new History<{ handled: Figures; sent: Figures; workload: Workload }>();
  private readonly caches = new History<CacheFigures>();
  private recordedAt = -Infinity;

  isDue(now: number): boolean {
    return now - this.recordedAt >= STEP_MS;
  }

  /** Records the current figures, and returns them with their history. */
  record(overview: Overview, now: number): ChartedOverview {
    this.recordedAt = now;
    return {
      ...overview,
      services: this.recordServices(overview.services, now),
      caches: this.recordCaches(overview.caches, now),
    };
  }

  private recordServices(services: readonly ServiceView[], now: number): ChartedService[] {
    const series = this.services.record(
      services.map(({ name, handled, sent, workload }) => [
        name,
        handled && sent && workload && { handled, sent, workload },
      ]),
      now,
    );
    return services.map((service, i) => {
      const isActive = (side: ChartedService['side']): boolean => series[i].some(point => point[side].perSecond > 0);
      const side = isActive('sent') && !isActive('handled') ? 'sent' : 'handled';
      const history = series[i].map(({ x, isAfterGap, workload, [side]: { perSecond, errorRatio, meanMs } }) => ({
        x,
        isAfterGap,
        perSecond,
        errorRatio,
        meanMs,
        ...workload,
      }));
      return { ...service, side, history };
    });
  }

  private recordCaches(caches: readonly CacheView[], now: number): ChartedCache[] {
    const keys = caches.map(({ service, type }) => JSON.stringify([service, type]));
    const series = this.caches.record(
      caches.map(({ figures }, i) => [keys[i], figures]),
      now,
    );
    return caches.map((cache, i) => ({ ...cache, key: keys[i], history: series[i] }));
  }
}
