import { nowUs, pauseUntil } from '../clock.js';
import { percentile, roundedAll } from '../statistics.js';
import type { Offer } from './database.js';
import type { Deployment } from './deployment.js';
import type { Figures } from './result.js';
import type { PlannedRequest } from './workload.js';

/** One run of one contender, which consists of several turns. */
export class Measurement {
  private readonly latenciesMs: number[] = [];
  /** The highest price that a write has returned, by product. Prices only rise. */
  private readonly writtenCents = new Map<number, number>();
  private cpuSeconds = 0;
  private loads = 0;
  private staleReads = 0;

  constructor(readonly deployment: Deployment) {}

  /** Sends each request when it is due, whether or not earlier ones have been answered. */
  async takeTurn(plan: readonly PlannedRequest[]): Promise<void> {
    const { deployment } = this;
    const loadsBefore = await deployment.countLoads();
    const cpuBefore = deployment.cpuSeconds();
    const startUs = nowUs();
    const replies: Promise<unknown>[] = [];
    const errors: unknown[] = [];
    for (const request of plan) {
      await pauseUntil(startUs + request.dueMs * 1_000);
      replies.push(this.measureRequest(request).catch(error => errors.push(error)));
    }
    await Promise.all(replies);
    if (errors.length > 0) throw errors[0];
    this.cpuSeconds += deployment.cpuSeconds() - cpuBefore;
    this.loads += (await deployment.countLoads()) - loadsBefore;
  }

  figures(): Figures {
    const requests = this.latenciesMs.length;
    return roundedAll({
      cpuUs: (this.cpuSeconds * 1e6) / requests,
      p50Ms: percentile(this.latenciesMs, 0.5),
      p99Ms: percentile(this.latenciesMs, 0.99),
      loadsPerThousand: (this.loads * 1_000) / requests,
      staleReads: this.staleReads,
    });
  }

  private async measureRequest(request: PlannedRequest): Promise<void> {
    const written = (): number => this.writtenCents.get(request.product) ?? 0;
    const writtenBefore = written();
    const sentAt = performance.now();
    const body = await this.deployment.send(request);
    this.latenciesMs.push(performance.now() - sentAt);
    if (request.isWrite) this.writtenCents.set(request.product, Math.max(written(), Number(body)));
    else if ((JSON.parse(body) as Offer[])[0]!.cents < writtenBefore) this.staleReads++;
  }
}
