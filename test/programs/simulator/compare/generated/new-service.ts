import { lastValueFrom } from 'rxjs';
import type { Cluster, Instance } from '../../nodes/cluster.js';
import { Deliveries } from '../../nodes/deliveries.js';
import type { Figures } from '../figures.js';
import type { ApplicationService } from './application.js';
import { PROMISED_MS } from './messages.js';

const PATTERN = 'audit';
const INTERVAL_MS = 1_000;
/** A starved emitter gets this long to learn what a new member listens to. */
const SETTLE_MS = 10_000;
const MAX_DISCOVERY_MS = 120_000;

/** A service with one listener. Its losses are counted apart, or those of the starved listeners would hide them. */
export class NewService {
  readonly deliveries: Deliveries;

  constructor(private readonly cluster: Cluster) {
    this.deliveries = new Deliveries(cluster);
  }

  get figures(): Figures {
    return { lostAtNewService: this.deliveries.figures(0).lostSilently };
  }

  serviceOf({ library, options }: ApplicationService): ApplicationService {
    const handle = ({ id }: { id: number }, listener: Instance): void => this.deliveries.recordArrival(id, listener);
    return { name: 'audit', library, options, handlers: [{ pattern: PATTERN, handle }] };
  }

  /**
   * Once the emitter knows the listener, it emits an event a second until its kill in `forMs`. With a fixed time, a build
   * that finds the listener late would have nothing to lose. Only events that are `PROMISED_MS` old at the kill count.
   */
  async emitUntilKill(emitter: Instance, listener: Instance, forMs: number): Promise<void> {
    const { cluster } = this;
    const isKnown = (): boolean => emitter.node.members().some(({ id }) => id === listener.node.id);
    const giveUpAt = cluster.now + MAX_DISCOVERY_MS;
    while (!isKnown() && cluster.now < giveUpAt) await cluster.sleep(INTERVAL_MS);
    await cluster.sleep(SETTLE_MS);
    for (let leftMs = forMs; leftMs > 0; leftMs -= INTERVAL_MS) {
      void this.emit(emitter, this.deliveries.expect(leftMs >= PROMISED_MS ? [listener] : []));
      await cluster.sleep(INTERVAL_MS);
    }
  }

  private async emit(emitter: Instance, id: number): Promise<void> {
    try {
      await lastValueFrom(emitter.client.emit(PATTERN, { id }), { defaultValue: undefined });
    } catch {
      if (!emitter.hasCrashed) this.deliveries.recordFailure(id);
    }
  }
}
