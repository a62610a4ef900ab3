import type { Cluster, Instance } from '../../nodes/cluster.js';
import { exponential } from '../../nodes/random.js';
import type { Figures } from '../figures.js';
import { BusyLoop } from './busy-loop.js';
import type { Dice } from './dice.js';
import { hasHealthyNetwork, isWithin, type LongTurnsPlan, type Plan } from './plan.js';

/** The first listener. */
export const BUSY_HOST = 0;
/** How much later than an invalidation the user's next request arrives, ms. */
const USER_MS = 20;

/** A listener with long turns. Users write on another instance, which awaits its invalidation, and then read on this listener. */
export class BusyListener {
  readonly loop: BusyLoop;
  private startedAt = Infinity;
  private staleReads = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: Plan,
    private readonly turns: LongTurnsPlan,
    private readonly dice: Dice,
  ) {
    const turnDice = dice.fork();
    this.loop = new BusyLoop(cluster, () =>
      isWithin(turns, cluster.now - this.startedAt) ? turns.turnMs * (0.7 + 0.6 * turnDice.unit()) : 0,
    );
  }

  get figures(): Figures {
    return this.checksReads ? { staleReads: this.staleReads } : {};
  }

  /** On other networks, an invalidation may arrive after the read. */
  private get checksReads(): boolean {
    return this.plan.cache !== undefined && hasHealthyNetwork(this.plan);
  }

  /** `writers` has a gap for each instance that is being replaced. */
  async run(writers: () => (Instance | undefined)[]): Promise<void> {
    const { cluster, dice } = this;
    const { atMs, forMs, writes } = this.turns;
    this.startedAt = cluster.now;
    if (!this.checksReads) return cluster.sleep(atMs + forMs);

    const keys = Array.from({ length: writes }, (_, i) => `profile:${i}`);
    const operations: Promise<unknown>[] = keys.map(key => this.read(key, 'old'));
    await cluster.sleep(atMs);
    for (const key of keys) {
      await cluster.sleep(exponential(dice, forMs / writes));
      const writer = dice.pick(writers());
      if (writer !== undefined) operations.push(this.writeAndRead(writer, key));
    }
    await Promise.all(operations);
  }

  private async writeAndRead(writer: Instance, key: string): Promise<void> {
    const { localMs, apartMs, jitterMs } = this.plan.network;
    await writer.cache!.invalidate(key);
    await this.cluster.sleep(localMs + apartMs + jitterMs + USER_MS);
    const value = await this.read(key, 'new');
    if (value === 'old' && !writer.hasCrashed) this.staleReads++;
  }

  /** Gives nothing once the listener has stopped. */
  private read(key: string, stored: string): Promise<string | undefined> {
    const listener = this.cluster.instances[BUSY_HOST]!;
    const options = listener.service.distributes ? { distribute: false } : undefined;
    return this.loop.serve(async () =>
      listener.stoppedAt === Infinity ? listener.cache!.wrap(key, () => stored, options) : undefined,
    );
  }
}
