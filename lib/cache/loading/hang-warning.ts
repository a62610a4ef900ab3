import { BackgroundTimer } from '../../runtime/network/background-timer.js';
import { quoteKey } from '../base/invalidation.js';
import type { BusClient } from '../bus/bus-client.js';
import type { Load } from './load.js';

const HANG_MS = 10_000;
const CHECK_MS = 1_000;

/** Warns of a shared load that does not end. That needs a timer, since in a deadlock no further read may come. */
export class HangWarning {
  /** Oldest first. */
  private readonly loads = new Set<Load>();
  private readonly timer = new BackgroundTimer(() => this.check());

  constructor(private readonly client: BusClient) {}

  watch(load: Load): void {
    // A timeout has its own warning.
    if (load.read.settings.loadTimeoutMs !== Infinity) return;
    this.loads.add(load);
    this.timer.start(CHECK_MS);
  }

  unwatch(load: Load): void {
    this.loads.delete(load);
  }

  private check(): void {
    if (this.client.isBypassing) this.loads.clear();
    for (const load of this.loads) {
      if (performance.now() - load.startedAt < HANG_MS) break;
      this.loads.delete(load);
      this.client.warn(
        'hang',
        `The load of the cache key ${quoteKey(load.read.key)} has run for ${HANG_MS / 1_000} s, and its readers still ` +
          'wait. Set "loadTimeoutMs" to limit that. Readers in database transactions may hold all the connections that ' +
          'the load needs: pass "transactions" to GwyhCacheModule.forRoot(), and run hand-made ones in cache.transaction().',
      );
    }
    if (this.loads.size > 0) this.timer.start(CHECK_MS);
  }
}
