import { lastValueFrom } from 'rxjs';
import type { Cluster, Handler, Instance } from './cluster.js';
import { ANY, Deliveries, type DeliveryFigures } from './deliveries.js';

/** Longer than the 30 s for which an emitter keeps an event. */
const GIVE_UP_MS = 40_000;

export type Kind = 'plain' | 'group' | 'cache' | 'request';

/** Waits until everything has arrived, or nothing arrives any more. Calls `onProgress` soon after arrivals. */
export async function drain(
  cluster: Cluster,
  deliveries: Pick<Deliveries, 'count' | 'isComplete'>,
  onProgress?: () => void,
): Promise<void> {
  let count = -1;
  let progressAt = cluster.now;
  do {
    await cluster.sleep(1_000);
    if (deliveries.count === count) continue;
    count = deliveries.count;
    progressAt = cluster.now;
    onProgress?.();
  } while (!deliveries.isComplete && cluster.now < progressAt + GIVE_UP_MS);
}

/** Loads locally, because a fetch from another replica would count as part of the invalidation's delay. */
function fillEntry({ cache, service }: Instance, key: string, value: number): Promise<number> {
  return cache!.wrap(key, () => value, service.distributes ? { distribute: false } : undefined);
}

/** Sends and handles messages of one kind, and measures their delivery. */
export class Workload {
  readonly deliveries: Deliveries;
  private calls = 0;
  private waitedMs = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly kind: Kind,
  ) {
    this.deliveries = new Deliveries(cluster);
  }

  /** An event counts as delivered when its handler starts, and a request when its reply arrives. */
  handler(pattern: string, group: string, handlerMs = 0): Handler {
    const { cluster, kind, deliveries } = this;
    return {
      pattern,
      queue: kind === 'group' ? group : undefined,
      isRequest: kind === 'request',
      async handle({ id }, instance) {
        if (kind !== 'request') deliveries.recordArrival(id, kind === 'group' ? ANY : instance);
        if (handlerMs > 0) await cluster.sleep(handlerMs);
        return id;
      },
    };
  }

  /** Resolves when the call has completed or failed. */
  async send(sender: Instance, listeners: readonly Instance[], pattern: string, text: string): Promise<void> {
    const { cluster, kind, deliveries } = this;
    const others = listeners.filter(each => each !== sender);
    const id = deliveries.expect(kind === 'group' || kind === 'request' ? [ANY] : others);
    const calledAt = cluster.now;
    this.calls++;
    try {
      if (kind === 'request') {
        return deliveries.recordArrival(await lastValueFrom(sender.client.send<number>(pattern, { id, text })), ANY);
      }
      if (kind === 'cache') await this.invalidate(id, sender, others);
      else await lastValueFrom(sender.client.emit(pattern, { id, text }), { defaultValue: undefined });
    } catch {
      deliveries.recordFailure(id);
    }
    if (kind !== 'request') this.waitedMs += cluster.now - calledAt;
  }

  drain(onProgress?: () => void): Promise<void> {
    return drain(this.cluster, this.deliveries, onProgress);
  }

  /** `emitMs` is the mean time in `emit()` or `invalidate()`. */
  figures(): DeliveryFigures & { readonly emitMs: number } {
    const metric = this.kind === 'group' ? 'groupEventsLost' : 'broadcastsUndelivered';
    const counted = this.cluster.total(metric);
    return { ...this.deliveries.figures(counted), emitMs: this.waitedMs / Math.max(1, this.calls) };
  }

  private async invalidate(id: number, sender: Instance, holders: readonly Instance[]): Promise<void> {
    const key = `product:${id}`;
    await Promise.all(holders.map(holder => fillEntry(holder, key, id)));
    void this.watchEntry(id, key, new Set(holders));
    await sender.cache!.invalidate(key);
  }

  /** A cache has no event for invalidations, so this polls, to a precision of 0.1 ms or 2 %. */
  private async watchEntry(id: number, key: string, holders: Set<Instance>): Promise<void> {
    const { cluster } = this;
    const sentAt = cluster.now;
    while (holders.size > 0) {
      await cluster.sleep(Math.max(0.1, 0.02 * (cluster.now - sentAt)));
      for (const holder of holders) {
        if (holder.stoppedAt === Infinity && holder.cache!.has(key)) continue;
        holders.delete(holder);
        if (holder.stoppedAt === Infinity) this.deliveries.recordArrival(id, holder);
      }
    }
  }
}
